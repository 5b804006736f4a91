"""Devices with fake deployments."""
