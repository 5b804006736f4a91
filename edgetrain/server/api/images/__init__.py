"""The routes that detect objects in images, and take and review feedback."""
