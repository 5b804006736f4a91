"""Durable data of a cloud: rows in SQLite, and bodies in files next to it.

Acknowledged data is on disk. Bodies are written, synced and renamed, and their folders synced,
before the rows that name them are committed. A request is answered after that.
"""

from localcloud.durable.files import Files
from localcloud.durable.requests import KeptRequests
from localcloud.durable.restored import Restored
from localcloud.durable.store import Row, Store, StoreFailed

__all__ = ["Files", "KeptRequests", "Restored", "Row", "Store", "StoreFailed"]
