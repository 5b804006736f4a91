"""The routes with which operators manage devices and sites."""
