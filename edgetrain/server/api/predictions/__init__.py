"""Routes for the predictions of any served task."""
