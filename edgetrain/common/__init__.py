"""Helpers that know nothing of training: text as people write it, files, caches, keys, locks and sources."""
