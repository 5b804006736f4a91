"""A site: a client that trains in its owner's AWS account or on its owner's server (docs/sites.md).

Its data never leave it. `courier.py` talks to the operator, and `worker.py` reads the data.
"""
