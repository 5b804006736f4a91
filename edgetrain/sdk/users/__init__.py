"""`Deployment.users`."""
