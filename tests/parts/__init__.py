"""Choose tests by what they depend on and what they cost,
and run them in parts (docs/adr/0051-parts-of-the-tests.md).
"""
