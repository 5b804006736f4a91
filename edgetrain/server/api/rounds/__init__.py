"""The routes with which devices and browsers train in a round."""
