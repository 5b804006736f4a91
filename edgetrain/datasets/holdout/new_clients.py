"""Choose the default test for recordings: one on clients that the model has not seen (ADR 61).

A test on other recordings of a person who also trains flatters a model. If the task solves its last layer and has few
clients, all of them train, and a run tests each with a layer that is solved without it ("folds"). Otherwise some whole
clients are held out, and do not train.

*Recordings* are sounds and sensor logs. An import calls `choose_default_test` on its source of data
(`importing/client_data.py`). The terms:

- A task *solves* its last layer if its learner is `Linear` without `refine`, which computes it from one round's sums.
- The *verdict* is a run's statement of how good its model is.
- `HoldOut` has the settings by which examples are chosen for the test set. It `is_apart` in a task for private runs,
  where one client's data must not influence which examples or clients are tested.
- A client's *draw* is a number from 0 to 1 that depends only on its id and the seed, so new clients do not change it.
- An example's *side* is training or test. It stays the same from one import to the next.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Mapping
from dataclasses import replace
from typing import Final

from pydantic import ValidationError

from edgetrain.common.text.option_words import option
from edgetrain.contracts import DataIndex
from edgetrain.contracts.learners import Linear
from edgetrain.datasets.holdout.train_test_split import HoldOut, ImportHoldOut
from edgetrain.datasets.holdout.whole_clients import ClientChoice
from edgetrain.datasets.sources import ClientSource
from edgetrain.errors import UsageError
from edgetrain.inputs.declarations import Settings, find_settings
from edgetrain.tasks.base import Task

#: A solved last layer is tested by folds if the number of clients is in this range.
MIN_CLIENTS: Final = 3
MAX_FOLDED_CLIENTS: Final = 30
#: Otherwise whole clients are held out, if there are at least this many.
MIN_TO_HOLD_OUT: Final = 5
#: The fraction of the clients that is held out, on average.
SHARE: Final = 0.2
#: A confidence interval over clients needs at least this many test clients.
MIN_TEST_CLIENTS: Final = 2

#: Client -> the numbers of its classes; none if the task learns numbers.
ClientClasses = Mapping[str, Collection[int]]


class RecordingSource(ClientSource):
    """The base of the sources of logs (`LogSource`) and of files in folders of classes (`ClassFolders`).

    Its kind of input may ask for a test on new clients (`InputSettings.tests_new_clients`). Iterating over a source
    yields its clients' examples in parts, each with its `client` and its labels `y`. A subclass sets `_task` and
    `_hold_out`.
    """

    _task: Task
    _hold_out: HoldOut

    def restore_settings(self, own: Settings) -> list[Settings]:
        """Return the input settings of the task's earlier data, so that a subclass can find its examples' sides there.

        `earlier_settings` has them as plain dicts, and the task's `own` settings fill the missing fields. The list is
        empty if one of them belongs to another kind of input.
        """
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
        """Choose folds or test clients, unless the user has chosen a test set or there are too few clients.

        The choice is stored in `has_client_folds` or `test_clients`, and its explanation for the user in `test_reason`.
        `earlier` is the task's current data set, whose clients keep their roles.

        Raises:
            UsageError: the chosen clients lack classes, and a task for private runs may not adapt its test set to that.
        """
        hold_out = self._hold_out
        settings = find_settings(self._task)
        # `has_owners` is False if the examples were divided among clients at random, so that no client is really new.
        if not (isinstance(hold_out, ImportHoldOut) and hold_out.is_default and self.has_owners):
            return
        if settings is None or not settings.tests_new_clients or len(classes := self.list_classes()) < MIN_CLIENTS:
            return
        # In a task for private runs, no client's labels may decide the test, and noise rules out folds.
        learner = self._task.learner
        if (
            isinstance(learner, Linear)
            and not learner.refine
            and not hold_out.is_apart
            and _suit_folds(classes, earlier)
        ):
            self.has_client_folds = True
            self.test_reason = (
                "All clients train, and a run tests each by a model without it, for a verdict on new clients"
            )
        elif len(classes) >= MIN_TO_HOLD_OUT:
            self._hold_out_drawn(hold_out, classes, earlier)

    def _hold_out_drawn(self, hold_out: ImportHoldOut, classes: ClientClasses, earlier: DataIndex | None) -> None:
        """Draw the test clients. Tell the user that they do not train, or why no client can be held out."""
        trained = {one.client for one in earlier.clients} if earlier else set()
        tested = earlier.source.get("test_clients", ()) if earlier else ()
        # In a task for private runs, one client's labels must not move another, so the draw does not see them.
        visible = dict.fromkeys(classes, ()) if hold_out.is_apart else classes
        chosen = draw_test_clients(visible, hold_out.seed, trained, tested)
        # The options that messages suggest, in the spelling of the caller's interface: test a part of every client, or
        # name the test clients.
        of_all = option("test_share", "0.1")
        of_some = option("test_clients", "A,B")
        if chosen and _has_enough_classes(classes, chosen):
            self.test_clients = chosen
            # The test clients are the whole test set, so nothing is held out of the others.
            self._hold_out = replace(hold_out, share=0, together=0)
            self.test_reason = (
                f"So the verdict is for new clients, but the model learns from only {len(classes) - len(chosen):,} "
                f"clients, which can make it worse. To train on all {len(classes):,}, add {of_all}"
            )
            return
        why = "the clients have too few classes in common"
        if trained.issuperset(classes):
            why = "all of them train in the task's earlier data"
        elif hold_out.is_apart:
            raise UsageError(f"{why} for a test on whole clients: expected {of_all} for a part of each, or {of_some}")
        self.test_reason = f"No whole client is held out, because {why}. For a verdict on new clients, add {of_some}"


def _suit_folds(classes: ClientClasses, earlier: DataIndex | None) -> bool:
    """Return whether the clients suit a test by folds: they are few, and share most classes.

    A task keeps its kind of test. If its earlier data set had test clients or at least `MIN_CLIENTS` clients, folds are
    allowed only if that data set had folds.
    """
    if earlier is not None and (earlier.test_row_clients or len(earlier.clients) >= MIN_CLIENTS):
        # `MAX_FOLDED_CLIENTS` no longer applies, so that a growing task does not switch its test.
        is_allowed = earlier.has_client_folds
    else:
        is_allowed = len(classes) <= MAX_FOLDED_CLIENTS
    if not is_allowed:
        return False
    holders = _count_holders(classes)
    shared = sum(count > 1 for count in holders.values())
    # A task that learns numbers has no classes. Otherwise most classes need two clients, because a model without a
    # class's only client cannot know that class.
    return not holders or 2 * shared > len(holders)


def _count_holders(classes: ClientClasses) -> Counter[int]:
    """Return how many clients have each class."""
    return Counter(label for labels in classes.values() for label in labels)


def draw_test_clients(
    classes: ClientClasses, seed: int, trained: Collection[str] = (), tested: Collection[str] = ()
) -> frozenset[str]:
    """Return the test clients: those of the earlier import, and others up to about `SHARE`, but fewer than half of all.

    Each class keeps a client that trains, and gets one that tests if that is possible.

    Args:
        classes: the classes of each client.
        seed: decides the order in which clients are considered.
        trained: the clients that have trained before, which are never chosen.
        tested: the earlier test clients, which are chosen first.
    """
    draw = ClientChoice(seed=seed).draw
    chosen = set[str]()
    candidates = sorted({*classes} - {*trained}, key=draw)
    # For each class, the number of its clients that have not been chosen.
    training_holders = _count_holders(classes)
    max_chosen = (len(classes) - 1) // 2

    def add_unless_needed(client: str) -> None:
        """Choose a client, unless it is the last one that trains, of all clients or of one of its classes."""
        is_needed = len(chosen) + 1 == len(classes) or any(training_holders[label] == 1 for label in classes[client])
        if client not in chosen and not is_needed:
            chosen.add(client)
            training_holders.subtract(classes[client])

    # Three passes: the earlier test clients, then a client for each class that none of those has, then those whose draw
    # is below `SHARE`, or more to reach `MIN_TEST_CLIENTS`.
    for client in candidates:
        if client in tested:
            add_unless_needed(client)
    for label in sorted(training_holders, key=lambda one: (training_holders[one], one)):  # the rarest first
        for client in candidates:
            if len(chosen) >= max_chosen or any(label in classes[one] for one in chosen):
                break
            if label in classes[client]:
                add_unless_needed(client)
    for client in candidates:
        is_drawn = draw(client) < SHARE and len(chosen) < max_chosen
        if is_drawn or len(chosen) < MIN_TEST_CLIENTS:
            add_unless_needed(client)
    return frozenset(chosen)


def _has_enough_classes(classes: ClientClasses, chosen: Collection[str]) -> bool:
    """Return whether the clients that train have all classes, and the chosen ones more than half of them."""
    tested = {label for client in chosen for label in classes[client]}
    trained = {label for client, labels in classes.items() if client not in chosen for label in labels}
    return tested <= trained and (not trained or 2 * len(tested) > len(trained))
