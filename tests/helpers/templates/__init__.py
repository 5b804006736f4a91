"""Synthesise and read templates."""
