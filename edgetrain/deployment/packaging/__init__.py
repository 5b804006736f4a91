"""Build the functions' layers."""
