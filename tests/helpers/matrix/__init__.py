"""The matrix of inputs, models, places and protections (docs/contributing/tests.md#the-matrix)."""
