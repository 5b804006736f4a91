"""The only function of a site that the operator may invoke: it starts the site's state machine, and returns nothing.

A wake-up carries no work. The courier then asks the API for it. The policy's `wakes_per_day` bounds what the operator
can make the site's account spend.

The *courier* is the part of a site that talks to the operator's API, and the *policy* has the rules of the site's
owner. Each wake-up is counted by creating an empty object with its number, which only one process can do. A repeated
message counts, too.
"""

import hashlib
import logging
import time
from collections.abc import Callable, Mapping
from datetime import UTC, datetime
from typing import Any

from pydantic import ValidationError

from edgetrain.clients.shared import layout
from edgetrain.contracts import WakeMessage
from edgetrain.storage.base import ObjectStore
from edgetrain.storage.executions import Executions

logger = logging.getLogger(__name__)


class Waking:
    """Remembers the number of the day's last wake-up, so that the next one needs no listing."""

    def __init__(
        self, store: ObjectStore, executions: Executions, per_day: int, clock: Callable[[], float] = time.time
    ) -> None:
        self._store = store
        self._executions = executions
        self._per_day = per_day
        self._clock = clock
        # The day, and the number of its last wake-up that this process knows of.
        self._counted = ("", 0)

    def wake(self, event: Mapping[str, Any]) -> None:
        """Start an execution that is named after the message, so that the same message starts only one."""
        try:
            message = WakeMessage.model_validate(event)
        except ValidationError:
            logger.warning("a wake-up is ignored: it is not a message of this version of Edgetrain")
            return
        if not self._count():
            logger.warning("a wake-up is ignored: wakes_per_day is %d", self._per_day)
            return
        name = hashlib.sha256(message.model_dump_json().encode()).hexdigest()
        self._executions.start(name, message.model_dump_json(include={"run_id"}))

    def _count(self) -> bool:
        """Count a wake-up, unless the day's limit is reached."""
        day = f"{datetime.fromtimestamp(self._clock(), UTC):%Y-%m-%d}"
        number = self._counted[1] if self._counted[0] == day else 0
        while number < self._per_day:
            if self._store.put_once(layout.wake(day, number + 1), b"").created:
                self._counted = day, number + 1
                return True
            # Another process has taken that number. A listing begins with the newest one.
            # Its key has `LAST_NUMBER` minus the number.
            number = layout.LAST_NUMBER - int(next(self._store.keys(f"{layout.WAKES}{day}/")).rpartition("/")[2])
        self._counted = day, number
        return False
