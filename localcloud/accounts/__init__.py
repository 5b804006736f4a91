"""Additional accounts of a cloud.

Each is a process with a data directory (`folders`); calls between them are forwarded (`forwarding`).
"""
