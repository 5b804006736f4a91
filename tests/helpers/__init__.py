"""Code that tests import. Nothing imports a test module or a `conftest.py`."""
