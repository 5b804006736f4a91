"""Manage devices, and the devices and browsers that train."""
