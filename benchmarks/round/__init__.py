"""The time of a whole round, on one reference work."""
