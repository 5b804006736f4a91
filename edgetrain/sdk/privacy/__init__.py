"""`Deployment.privacy`."""
