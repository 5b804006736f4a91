"""Find a deployment, connect to it and to its stores, and deploy or remove it."""
