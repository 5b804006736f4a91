"""Schedules that retrain or measure a task unattended."""
