"""Describe a task's imported data for `GET /plans/options?data=TASK`: its sizes, classes and clients.

Everything comes from the data set's index; no example is read. Counts that privacy forbids are left out.
"""

from collections.abc import Sequence
from datetime import UTC, datetime
from statistics import median
from typing import Final

from edgetrain import keys, limits
from edgetrain.common.at_once import map_at_once
from edgetrain.contracts import DataIndex, RunRecord
from edgetrain.server.api.http import page_after
from edgetrain.server.api.runs.plan_messages import DataClient, DataCounts, TaskData
from edgetrain.server.history.reading import RunRecordStores
from edgetrain.server.state.current_task import find_index
from edgetrain.storage.base import find_record

RECORDS_AT_ONCE: Final = 10


def describe_task_data(stores: RunRecordStores, task: str, after: str | None) -> TaskData | None:
    """Describe the task's current data, or return None if it has no import.

    The clients come in pages, the largest first. The page begins after the client named `after`.

    Raises:
        RequestRefused: the data have no such client.
    """
    index = find_index(stores.data, task)
    if index is None:
        return None
    stored = stores.data.find(keys.dataset_index(task, index.dataset_id))
    seconds = None if stored is None else stored.stored_at
    budget = stores.state_table.privacy_budget(task)
    # The data count as private if they have a limit, or if a private run or noisy statistics were charged to them.
    # `is_counted` is false if only the task's trainer can count the examples.
    is_private = budget.epsilon is not None or bool(budget.runs or budget.statistics)
    has_counts = index.is_counted and not is_private
    if has_counts and index.examples_per_label and _has_run_with_example_privacy(stores, task):
        # As in such a run's report: sizes are public, but counts by class would show an example's label.
        index = index.model_copy(update={"examples_per_label": (), "labels_by_client": {}})
        is_private = True
    return TaskData(
        stored_at=None if seconds is None else datetime.fromtimestamp(seconds, UTC).isoformat(),
        # These keys mark a data set that was derived from an import: by erasing a client, by adding feedback, or by
        # `data hold-out`.
        is_changed=not index.source.keys().isdisjoint({"erased", "feedback", "held_out"}),
        is_private=is_private,
        counts=_count(index, after) if has_counts else None,
    )


def _has_run_with_example_privacy(stores: RunRecordStores, task: str) -> bool:
    def protects_examples(run_id: str) -> bool:
        record = find_record(stores.runs, keys.run_record(run_id), RunRecord)
        return record is not None and record.input.example_privacy is not None

    runs = [row.run_id for row in stores.state_table.runs() if row.task == task]
    return any(map_at_once(protects_examples, runs, RECORDS_AT_ONCE))


def _count(index: DataIndex, after: str | None) -> DataCounts:
    training = {entry.client: entry.num_examples for entry in index.clients}
    test = {entry.client: entry.num_examples for entry in index.client_tests}
    largest_first = sorted(training | test, key=lambda name: (-training.get(name, 0), name))
    page, following = page_after({name: name for name in largest_first}, after, limits.CLIENTS_PAGE)
    labels = () if index.encoding is None else index.encoding.labels
    totals = index.examples_per_label
    # The indices of the classes to show. `select` picks the same ones, in this order, from any list of counts.
    most_frequent = sorted(range(min(len(labels), len(totals))), key=lambda label: -totals[label])[
        : limits.MAX_DESCRIBED_CLASSES
    ]

    def select(counts: Sequence[int]) -> tuple[int, ...]:
        return tuple(counts[label] for label in most_frequent) if counts else ()

    def describe(name: str) -> DataClient:
        label_counts = index.labels_by_client.get(name, ())
        return DataClient(
            client=name,
            examples=training.get(name, 0),
            test_examples=test.get(name, 0),
            class_count=sum(map(bool, label_counts)) if label_counts else None,
            by_class=select(label_counts),
        )

    sizes = [*training.values()] or [0]
    return DataCounts(
        examples=sum(sizes),
        test_examples=index.test_examples,
        test_only_clients=len(test.keys() - training.keys()),
        smallest=min(sizes),
        median=median(sizes),
        largest=max(sizes),
        counts_objects=index.pictures is not None,
        class_count=len(totals),
        classes=tuple(labels[label] for label in most_frequent),
        by_class=select(totals),
        caveats=index.caveats,
        clients=tuple(map(describe, page)),
        next=following,
    )
