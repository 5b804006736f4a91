"""The time of single jobs: a training step, an aggregation, an import, a prediction."""
