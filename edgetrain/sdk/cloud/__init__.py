"""The methods of `Deployment` for its stacks and its web app."""
