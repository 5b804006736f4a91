"""One function for each state of the state machine `CentralTraining` (docs/central.md).

The stores are those of a federated round (`edgetrain.server.rounds.shared`):
records are in RunsBucket and written once, so a retried step finds the work of earlier attempts.
"""
