"""A record with arbitrary fields."""

from typing import Any


class Holder:
    """Replaces moto's records."""

    def __init__(self, **fields: Any) -> None:
        vars(self).update(fields)
