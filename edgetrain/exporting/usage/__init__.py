"""The description, in a model's folder, of how to use its files without Edgetrain."""
