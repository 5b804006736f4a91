"""`Deployment.sites` for an operator, and `Site` for a data owner."""
