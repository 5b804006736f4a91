"""Erases one client from a task (docs/privacy.md#erase-a-client)."""
