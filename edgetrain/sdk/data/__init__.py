"""The methods of `Deployment` for tasks and their stored data."""
