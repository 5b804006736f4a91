"""Detect objects with a downloaded version, and draw them."""
