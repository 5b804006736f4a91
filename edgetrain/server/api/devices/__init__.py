"""The routes that devices and sites call with their own keys."""
