"""`Deployment.devices`."""
