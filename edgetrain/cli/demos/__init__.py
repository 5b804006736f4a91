"""The demonstrations of `edgetrain demo`, and what only they need."""
