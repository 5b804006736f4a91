"""Bring the buckets and the table of a deployment to today's format."""
