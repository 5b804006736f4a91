"""Execute the manual's pages and the notebooks."""
