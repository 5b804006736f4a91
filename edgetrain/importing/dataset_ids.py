"""Compute the ids of data sets.

An id is a hash of everything that decides a data set's content. So importing the same data again finds the stored
objects, and any change of these functions would give stored data another id.
"""

import hashlib
import json
from collections.abc import Mapping, Sequence
from typing import Any, Final

from edgetrain.contracts import DataIndex

#: Number of hex digits of the SHA-256 in the id of a data set.
ID_DIGITS: Final = 32


def compute_dataset_id(task: str, parameters: Mapping[str, Any], digests: Sequence[str]) -> str:
    """Return the id of a data set, a hash of its parameters and of the SHA-256 of its objects."""
    document = {"task": task, "parameters": dict(parameters), "sha256": list(digests)}
    canonical = json.dumps(document, sort_keys=True, separators=(",", ":"))
    return hashlib.sha256(canonical.encode()).hexdigest()[:ID_DIGITS]


def compute_successor_id(index: DataIndex, client: str) -> str:
    """Return the id of a data set after a client is erased from it."""
    return compute_dataset_id(index.task, {"erased": client, "dataset_id": index.dataset_id}, [])
