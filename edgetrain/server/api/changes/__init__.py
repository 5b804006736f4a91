"""The record of changes: who has changed what, and when."""
