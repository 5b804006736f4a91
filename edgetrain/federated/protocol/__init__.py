"""The protocol between a round and its clients (docs/reference/protocol.md).

It consists of a round's terms, the features that it requires of a client, and the formats of updates.
"""
