"""The default test set of recordings: whole clients, if there are enough (ADR 62)."""

from collections import Counter, defaultdict
from collections.abc import Collection, Mapping
from dataclasses import replace
from typing import Final

from pydantic import ValidationError

from edgetrain.common.text.option_words import option
from edgetrain.contracts import DataIndex
from edgetrain.datasets.holdout.train_test_split import HoldOut, ImportHoldOut
from edgetrain.datasets.holdout.whole_clients import ClientChoice
from edgetrain.datasets.sources import ClientSource
from edgetrain.errors import UsageError
from edgetrain.inputs.declarations import Settings, find_settings
from edgetrain.tasks.base import Task

MIN_CLIENTS: Final = 5
SHARE: Final = 0.2
#: An interval over clients needs so many.
MIN_TEST_CLIENTS: Final = 2

#: Client -> the numbers of its classes; none if the task learns numbers.
ClientClasses = Mapping[str, Collection[int]]


class RecordingSource(ClientSource):
    """A source whose kind of input may ask for a test on new clients (`InputSettings.tests_new_clients`)."""

    _task: Task
    _hold_out: HoldOut

    def restore_settings(self, own: Settings) -> list[Settings]:
        """Return the `earlier_settings`, completed by the task's `own`; none if one belongs to another kind of input."""
        try:
            return [own.model_validate({**own.model_dump(), **earlier}) for earlier in self.earlier_settings]
        except ValidationError:  # the sides are then not traced, and the import says so
            return []

    def list_classes(self) -> ClientClasses:
        """Return each client's classes. A subclass returns no client if it knows that none can be held out."""
        classes = defaultdict[str, set[int]](set)
        for part in self:
            classes[part.client].update(part.y.tolist() if self._task.kind == "classification" else ())
        return classes

    def choose_default_test(self, earlier: DataIndex | None) -> None:
        """See `ClientSource`.

        Raises:
            UsageError: the chosen clients lack classes, and a task for private runs may not adapt its test set to that.
        """
        hold_out, settings = self._hold_out, find_settings(self._task)
        if not (isinstance(hold_out, ImportHoldOut) and hold_out.is_default and self.has_owners):
            return
        if settings is None or not settings.tests_new_clients or len(classes := self.list_classes()) < MIN_CLIENTS:
            return
        trained = {one.client for one in earlier.clients} if earlier else set()
        tested = earlier.source.get("test_clients", ()) if earlier else ()
        visible = dict.fromkeys(classes, ()) if hold_out.is_apart else classes
        chosen = draw_test_clients(visible, hold_out.seed, trained, tested)
        of_all, of_some = option("test_share", "0.1"), option("test_clients", "A,B")
        if chosen and _has_enough_classes(classes, chosen):
            self.test_clients, self._hold_out = chosen, replace(hold_out, share=0, together=0)
            self.test_reason = f"So the verdict is for new clients. To train on all {len(classes):,}, add {of_all}"
            return
        why = "the clients have too few classes in common"
        if trained.issuperset(classes):
            why = "all of them train in the task's earlier data"
        elif hold_out.is_apart:
            raise UsageError(f"{why} for a test on whole clients: expected {of_all} for a part of each, or {of_some}")
        self.test_reason = f"No whole client is held out, because {why}. For a verdict on new clients, add {of_some}"


def draw_test_clients(
    classes: ClientClasses, seed: int, trained: Collection[str] = (), tested: Collection[str] = ()
) -> frozenset[str]:
    """Return the clients that `tested` before, and others up to about `SHARE` but fewer than half of all.

    None has `trained` before, and each class keeps a client that trains.
    """
    draw, chosen = ClientChoice(seed=seed).draw, set[str]()
    holders = Counter(label for own in classes.values() for label in own)
    for client in sorted({*classes} - {*trained}, key=lambda one: (one not in tested, draw(one))):
        is_drawn = draw(client) < SHARE and 2 * (len(chosen) + 1) < len(classes)
        is_needed = len(chosen) + 1 == len(classes) or any(holders[label] == 1 for label in classes[client])
        if (client in tested or is_drawn or len(chosen) < MIN_TEST_CLIENTS) and not is_needed:
            chosen.add(client)
            holders.subtract(classes[client])
    return frozenset(chosen)


def _has_enough_classes(classes: ClientClasses, chosen: Collection[str]) -> bool:
    """Return whether the other clients have all classes, and the chosen ones most."""
    tested = {label for client in chosen for label in classes[client]}
    trained = {label for client, own in classes.items() if client not in chosen for label in own}
    return tested <= trained and (not trained or 2 * len(tested) > len(trained))
