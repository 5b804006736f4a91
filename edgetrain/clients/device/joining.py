"""The training loop of a device: ask the API for work, do it, and ask again after the pause that the API requests.

`Participant` decides when to ask and when to stop. `Trainer` (in `training.py`) does the work of each ticket.

`starting.py` builds the `Participant`, and calls its `run` or `once`.

A *ticket* is the API's offer of one piece of work: to train in a round, or, in an *evaluation*, only to measure a run's
final model. The *owner* runs the device. The owner's *terms* (`terms.py`) say what the device may do and send, and come
from a policy's file or from the command's options. `max_epsilon` in them is the owner's privacy limit for the whole
device.
"""

import math
import time
from collections.abc import Callable, Collection
from typing import Final

from edgetrain import limits
from edgetrain.clients.device.api import DeviceApi
from edgetrain.clients.device.conditions import Condition
from edgetrain.clients.device.data import DataFolder
from edgetrain.clients.device.machine import Machine
from edgetrain.clients.device.running import Pauses
from edgetrain.clients.device.training import Contribution, Trainer
from edgetrain.contracts.declines import MAX_DECLINED_TICKETS, OfferedTicket
from edgetrain.errors import ApiRefused, ApiUnavailable, DeviceRefused
from edgetrain.federated.protocol.assignment import HIDDEN_EXAMPLES

#: How many seconds after the deadline of a run's last round the device still waits for an evaluation's ticket.
EVALUATION_SECONDS: Final = 60
#: The message for each value of the header `X-Waits-For`, in which the API explains why it gives no ticket.
WAITS_FOR: Final = {
    "power": "waiting for work: the battery of this machine is low",
    "network": "waiting for work: this machine has a metered network connection",
    "idle": "waiting for work: this machine is in use",
    "upgrade": "the open round requires features that this version of Edgetrain lacks: upgrade it on this device",
    "code": (
        "the open round runs Python code that this device has not allowed: get its file from the operator, read it, "
        "and give it with --allow-code"
    ),
    "program": (
        "waiting for work: the deployment has no training program for this task until its first run. "
        "If that has begun, check the name"
    ),
}


class Participant:
    """Takes part in the rounds of one task."""

    def __init__(
        self,
        *,
        api: DeviceApi,
        data: DataFolder,
        trainer: Trainer,
        machine: Machine,
        only_when: Collection[Condition],
        tell: Callable[[Contribution], None],
        say: Callable[[str], None],
        pauses: Pauses,
        every: float | None = None,
        clock: Callable[[], float] = time.monotonic,
        sleep: Callable[[float], None] = time.sleep,
    ) -> None:
        """Connect the parts of the loop.

        Args:
            api: the device's client of the API.
            data: the examples, which are refreshed before each request.
            trainer: does the work of a ticket, and has the owner's terms.
            machine: reports the battery and the load.
            only_when: the conditions that must hold for the device to ask for work.
            tell: receives the outcome of each round.
            say: receives other messages for people.
            pauses: computes the waits between requests.
            every: the owner's interval in seconds for asking between runs.
            clock: returns seconds, and must be monotonic.
            sleep: waits. It may raise to end the loop.
        """
        self._terms = trainer.terms
        self._api = api
        self._data = data
        self._trainer = trainer
        self._machine = machine
        self._only_when = only_when
        self._clock = clock
        self._tell = tell
        self._say = say
        self._pauses = pauses
        self._sleep = sleep
        self._every = every
        #: The last message of `_say_once`.
        self._said = ""
        #: The latest tickets whose work was refused or has failed, oldest first, each with a key of `DECLINE_CAUSES`.
        #: Each request names them, so that their round need not wait for this device.
        self._declined: dict[OfferedTicket, str] = {}
        #: Whether the owner's privacy limit is reached.
        self._is_spent = False
        #: The number of training tickets that were worked on, including those that ended late or refused.
        self._rounds = 0
        #: The time until which the ticket for the last run's evaluation may come.
        self._awaited_until = -math.inf

    def once(self) -> None:
        """Ask for work once, and do it if there is some.

        Raises:
            ApiUnavailable, ApiRefused, DeviceRefused: the API does not answer or refuses this device.
        """
        self._work(trains=True)

    def run(self, rounds: int | None = None) -> None:
        """Take part in `rounds` rounds, or without end if that is None. It also ends at the privacy limit.

        If the last of them was a run's last round, the device stays to measure that run's final model. While the API
        does not answer or refuses this device, the pauses grow.
        """
        # `last` is the value of `_rounds` at which training ends. After that, the loop only waits for an evaluation.
        last = math.inf if rounds is None else self._rounds + rounds
        while not self._is_spent and (self._rounds < last or self._clock() < self._awaited_until):
            try:
                pause = self._work(trains=self._rounds < last)
            except (ApiUnavailable, ApiRefused, DeviceRefused) as error:
                self._say_once(str(error))
                pause = self._pauses.after(answered=False)
            if pause is not None:
                self._sleep(pause)

    def _work(self, *, trains: bool) -> float | None:
        """Ask for work once, and do it. Unless it `trains`, the device accepts only an evaluation.

        Returns:
            The seconds to wait if there was no work; otherwise None.
        """
        self._data.refresh()
        terms = self._terms
        # A policy may declare an approximate number of examples, which is sent in place of the exact one.
        examples = min(terms.rules.declared_examples or len(self._data), limits.DEFAULT_MAX_EXAMPLES)
        # The true number would be sent without noise, and so outside the privacy limit. A constant replaces it.
        if terms.policy.max_epsilon:
            examples = HIDDEN_EXAMPLES
        availability = self._machine.availability(examples)
        lacking = self._machine.lacks(self._only_when, availability)
        if lacking is not None:
            self._say_once(f"training is paused: this machine is not {lacking}")
            return self._pauses.follow_request(limits.DEVICE_POLL_SECONDS)
        # The time at which the examples last changed is not sent if there is a policy's file or a privacy limit.
        # `terms.home` is None if the owner has no policy file.
        shares_change_time = terms.home is None and terms.policy.max_epsilon is None
        answer = self._api.next_task(
            terms.task,
            availability,
            terms.codes,
            shares_metrics=terms.shares_metrics,
            every=self._every,
            data_changed_at=self._data.changed_at if shares_change_time else None,
            declined=self._declined,
        )
        if answer.ticket is None:
            self._say_once(
                WAITS_FOR.get(
                    answer.waits_for, f"waiting for work: no round of {terms.task} needs this device at the moment"
                )
            )
            return self._pauses.follow_request(answer.seconds)
        offered = OfferedTicket(answer.ticket.ticket, answer.ticket.deadline)
        # The API has offered a ticket again that this device has refused. Its work is not tried a second time.
        if offered in self._declined:
            return self._pauses.follow_request(answer.ticket.heartbeat_seconds)
        began = self._clock()
        self._awaited_until = -math.inf
        # The device was only waiting for an evaluation, so it frees its place in this round for another device.
        if not trains and not answer.ticket.is_evaluation:
            self._trainer.hand_back(answer.ticket)
            return None
        done = self._trainer.take_part(answer.ticket)
        self._rounds += not done.is_evaluation
        # This was the run's last round, and an evaluation follows. `ticket.seconds` is the time that was left until the
        # round's deadline.
        if done.awaits_evaluation and done.state == "counted":
            self._awaited_until = began + answer.ticket.seconds + EVALUATION_SECONDS
        if done.state == "refused":
            self._declined[offered] = done.cause
            if len(self._declined) > MAX_DECLINED_TICKETS:
                del self._declined[next(iter(self._declined))]
        self._tell(done)
        for note in done.notes:
            self._say(note)
        # Here `is_last` means that the privacy limit is reached, and not that the run ends.
        if done.is_last:
            self._is_spent = True
            self._say("the privacy limit leaves no room for another round of this run: this device stops training")
        return None

    def _say_once(self, text: str) -> None:
        """Show a message unless it was the last one: the same state may last for days."""
        if text != self._said:
            self._say(text)
            self._said = text
