"""Helpers that any program might have: text as people write it, files, caches, keys, locks and sources."""
