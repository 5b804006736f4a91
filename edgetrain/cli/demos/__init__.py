"""The commands `edgetrain demo` and `demo-*`, and what only they need."""
