"""Plan, start, follow, compare and report runs and central trainings."""
