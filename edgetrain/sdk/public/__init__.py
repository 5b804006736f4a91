"""The Python API: what `edgetrain.__all__` names (docs/python.md). Modules here import the rest of the SDK only when it is used."""
