"""Owners that run users' trainers."""
