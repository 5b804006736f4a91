"""Compare a new version with the live one by runs without rounds.

Schedules and runs with `promote` share this (ADR 86).
"""
