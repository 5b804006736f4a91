"""Save moto's back ends as rows of the store, and update the rows that a request changes.

Each back end is a row. Numerous records (users, keys, log groups) have their own rows, so that the cost of a request
does not grow with the amount of data. Objects and items are saved elsewhere (`s3/keeping.py`, `dynamodb_keeping.py`).
"""

from localcloud.moto_keeping.backends import backends, reset
from localcloud.moto_keeping.keeper import OURS, WRITTEN_BY, MotoKeeper
from localcloud.moto_keeping.kept_backend import BACKEND, PART

__all__ = ["BACKEND", "OURS", "PART", "WRITTEN_BY", "MotoKeeper", "backends", "reset"]
