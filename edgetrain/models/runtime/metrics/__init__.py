"""Measure a model: metrics of classes and numbers, and the tallies from which sites' metrics follow."""
