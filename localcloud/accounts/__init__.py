"""Additional AWS accounts of a cloud, for testing access across accounts.

Each account is a separate process with its own data directory (`folders`), so that accounts share nothing by accident.
Requests for another account's functions and buckets are passed to its process (`forwarding`).
"""
