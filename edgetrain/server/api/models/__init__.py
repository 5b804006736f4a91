"""The routes that list, download, promote and roll out models."""
