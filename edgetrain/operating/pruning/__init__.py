"""Deletes old runs, trainings, versions and data sets, and keeps their records (docs/adr/0069)."""
