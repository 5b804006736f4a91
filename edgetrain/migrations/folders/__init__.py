"""Bring a folder to today's format when it is opened."""
