"""Runs and trainings for reports, and a reader of their pages."""
