"""`Deployment.feedback`."""
