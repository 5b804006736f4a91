"""Divide the tests into parts, and run each part in a process of its own (docs/adr/0051-parts-of-the-tests.md)."""
