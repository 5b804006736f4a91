"""The matrix of inputs, models, places and protections (CONTRIBUTING.md#the-matrix)."""
