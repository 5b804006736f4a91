"""Word advice for Python.

Messages are written once, for the command line, and reworded where they leave the API (ADR 28).
"""
