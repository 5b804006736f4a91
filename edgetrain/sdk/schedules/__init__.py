"""`Deployment.schedules`."""
