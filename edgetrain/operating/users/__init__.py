"""Manage people and machine users, and get their tokens."""
