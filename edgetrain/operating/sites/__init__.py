"""Invite sites, and ask them about their tables."""
