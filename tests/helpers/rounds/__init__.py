"""Federations in memory."""
