"""Say in words how good a model is, and whether it is worse than the one in use. This package does not import NumPy."""
