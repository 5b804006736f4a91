"""A site: a client in its owner's own account or on its own server,
which trains on data that never leave it (docs/sites.md).
"""
