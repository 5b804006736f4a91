"""The record of changes: who has changed what through the API, and when."""
