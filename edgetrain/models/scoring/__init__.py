"""Decide classes by thresholds, and give scores their intervals, folds and tables."""
