"""The protocol between a round and its clients:
terms, required features and update formats (docs/reference/protocol.md).
"""
