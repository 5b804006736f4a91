"""Logs of sensors, which are cut into windows (ADR 81)."""
