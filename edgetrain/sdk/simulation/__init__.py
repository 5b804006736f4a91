"""Federated runs on this machine, without a cloud."""
