"""Federated runs on this machine, without a cloud. `sdk/simulation/simulate.py` calls the steps in order."""
