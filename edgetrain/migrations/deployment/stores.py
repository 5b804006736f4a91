"""What a step of a deployment's migration works on.

A step is `def run(stores: Stores, position: str | None) -> Iterator[str] | None` (`migrations/steps.py`). It runs in a
Lambda function after the stacks have been updated, so today's functions may serve requests before and while it runs,
and a second copy of it may run at the same time. It yields a position at least every minute.
"""

from collections.abc import Callable
from dataclasses import dataclass

from edgetrain.errors import DataInvalid
from edgetrain.server.state.fleet.publisher import Publisher
from edgetrain.storage.base import ObjectStore
from edgetrain.storage.rows import TableRows


@dataclass(frozen=True)
class Stores:
    """The state table and the buckets of one deployment.

    `publisher` signs manifests, and is None in a user's own stack, or if no function may sign. `warn` gets a sentence
    on something that a step had to leave as it is, such as a damaged version. `edgetrain doctor` shows these sentences,
    and `edgetrain setup` tries again with the caller's rights.
    """

    rows: TableRows
    data: ObjectStore
    runs: ObjectStore
    models: ObjectStore
    publisher: Publisher | None
    warn: Callable[[str], None]

    def get_publisher(self) -> Publisher:
        """Return the publisher, or raise `DataInvalid` with the remedy if there is none."""
        if self.publisher is None:
            raise DataInvalid("no function may sign, so run `edgetrain setup`")
        return self.publisher
