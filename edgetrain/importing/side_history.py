"""Remember the sides of all examples in the data sets that a task's runs and trainings have used (ADR 61).

An example's side is training, validation or test. An import asks `SideHistory` which sides to keep, so that no model is
tested on what it has trained on. Where that cannot be avoided, `trained_tests.py` finds the examples that do not count.

The record is only a summary of the stored data sets, each of which is read once. A deleted data set leaves its sides
behind (`stored_sides.py`). If the record is lost, the next import makes it again.

The store `data` is DataBucket, and the *record* is one file there for each task (`keys.known_sides`). A `DataIndex`
describes one stored data set, and its `source` is a dict with the settings of its import. The entry `hold_out` there
has the fields of `ImportHoldOut`, as `wanted` has for a new import: `share` is the fraction that is tested, `together`
is above 0 only if the user has chosen no test set, `last` tests the latest rows, and `by` is missing if the sides were
drawn by position, and not by content. *Input settings* decide how examples are cut from files, such as the length of a
window.
"""

import io
import json
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, replace
from typing import Any, Final, NamedTuple
from zipfile import BadZipFile

import numpy as np

from edgetrain import keys
from edgetrain.cloud.federation import Federation
from edgetrain.common.array_types import Array
from edgetrain.contracts import DataIndex, Manifest, RunRecord, TaskSpec, TrainingRecord
from edgetrain.contracts.columns import without_tokenizer_file
from edgetrain.datasets.holdout.known_sides import ENTRY, NOTHING_KNOWN, KnownSides, make_entries
from edgetrain.datasets.holdout.train_test_split import MAX_OF_A_CLIENT, ImportHoldOut
from edgetrain.importing.stored_sides import (
    compute_test_share,
    count_examples,
    find_dataset,
    find_sides,
)
from edgetrain.notes import Note
from edgetrain.server.state.central.trainings import training_ids
from edgetrain.storage.base import ObjectStore, find_record, read_record

#: The entry of a data set's source with the id that it would have in a task without a history.
FIRST_ID: Final = "first_id"
#: The entry of a source that says that the import has found the sides that its files had with other input settings.
TRACED: Final = "traced_sides"
KEPT: Final = Note(
    "Examples of earlier imports stay in the training or the test set, whatever the seed, unless the share has changed",
    "sides_kept",
)


class _Use(NamedTuple):
    """A version, a run or a training, by the key of its record. Uses sort by their time.

    `dataset_id` is None unless it trains on data of the task. `spec_key` is the key of its `task.json` in ModelsBucket,
    and None for a central training.
    """

    created_at: str
    key: str
    dataset_id: str | None
    spec_key: str | None = None
    is_simulated: bool = False


@dataclass(frozen=True)
class SideHistory:
    """What a task's models have trained on.

    Attributes:
        known: the side of each example.
        datasets: the ids of the data sets from which they were read, in the order of their use.
        uses: the keys of the records of versions, runs and trainings that are already included.
    """

    known: KnownSides = NOTHING_KNOWN
    datasets: tuple[str, ...] = ()
    uses: tuple[str, ...] = ()
    #: Those of `datasets` that are damaged. Each import tries them again, because they may have been restored.
    unreadable: tuple[str, ...] = ()

    def sides_to_keep(
        self, data: ObjectStore, current: DataIndex | None, task: str, wanted: Mapping[str, Any]
    ) -> KnownSides:
        """Return the sides for an import with the `wanted` hold-out.

        They move only if the share of the test set changes. `current` is the task's present data set, if it has one.
        """
        known = self.known
        latest = find_dataset(data, task, self.datasets[-1]) if self.datasets else None
        if latest is not None:
            had = compute_test_share(latest)
            # `together` is set only for the default share. Sides move if there was no test set, if the user names
            # another share, or if the default follows a larger share than it would ever choose.
            if not had or not (wanted["together"] or _has_settings(latest, wanted, "share", "together")):
                # `test_row_clients` means that whole clients were the test set, which counts as a share of 0.
                known = known.with_share(0 if latest.test_row_clients else had, wanted["share"])
            elif wanted["together"] and latest.source.get("hold_out", wanted)["share"] > MAX_OF_A_CLIENT:
                known = known.with_share(had, ImportHoldOut(**wanted).choose_share(count_examples(latest)))
        if (
            # No model has used the current data set yet, but an import with the same settings keeps its sides, too, if
            # drawing again would not repeat them: they came from this history (`FIRST_ID`), or were drawn by position.
            # The history's own sides take precedence in the merge.
            current is not None
            and current.dataset_id not in self.datasets
            and "by" in wanted
            and _has_settings(current, wanted, "share", "seed", "last")
            and (FIRST_ID in current.source or "by" not in current.source["hold_out"])
        ):
            known = (find_sides(data, current, known, is_trained=False) or NOTHING_KNOWN).merge(known)
        return known

    def with_dataset(self, data: ObjectStore, task: str, dataset_id: str, *, is_simulated: bool) -> "SideHistory":
        """Return the history after a model has trained on a data set, if that exists.

        That of a simulation counts as the oldest, so that it moves no example that the task's models have used.
        """
        # Consecutive uses of one data set read it only once.
        if (dataset_id,) == self.datasets[-1:] or (index := find_dataset(data, task, dataset_id)) is None:
            return self
        datasets = (dataset_id, *self.datasets) if is_simulated else (*self.datasets, dataset_id)
        if (sides := find_sides(data, index, self.known, is_trained=True)) is None:
            return replace(self, datasets=datasets, unreadable=(*self.unreadable, dataset_id))
        known = NOTHING_KNOWN.merge(sides).merge(self.known) if is_simulated else self.known.merge(sides)
        return replace(self, datasets=datasets, known=known)

    def list_other_settings(self, data: ObjectStore, task: str, settings: Mapping[str, Any]) -> list[Mapping[str, Any]]:
        """Return the input settings besides these with which a model has trained."""
        others: list[Mapping[str, Any]] = []
        # A task without input settings has no others. `dict.fromkeys` drops repeated ids, and keeps the order.
        for dataset_id in dict.fromkeys(self.datasets) if settings else ():
            earlier = find_dataset(data, task, dataset_id)
            if earlier and earlier.encoding and earlier.encoding.input_settings not in (settings, *others):
                others.append(earlier.encoding.input_settings)
        return others


def is_same_import(current: DataIndex, first_id: str) -> bool:
    """Return whether a data set is the unchanged result of the import with this id."""
    # These entries of the source mark a data set that was derived from an import: by `data hold-out`, by an erasure, or
    # by added feedback.
    is_changed = not {"held_out", "erased", "feedback"}.isdisjoint(current.source)
    # One with `earlier_caveats` is imported again, to find which test examples they are about.
    return not (is_changed or current.earlier_caveats) and current.source.get(FIRST_ID, current.dataset_id) == first_id


def update_history(federation: Federation, task: str) -> SideHistory:
    """Add the data sets that were used since the last call to the task's record, and return it."""
    stored = _read_record(federation.data, task)
    history = _add_new_uses(federation, task, stored)
    if history.datasets and (history.uses, history.unreadable) != (stored.uses, stored.unreadable):
        _write_record(federation.data, task, history)
    return history


def read_history(federation: Federation, task: str) -> SideHistory:
    """Return what `update_history` does, and write nothing."""
    return _add_new_uses(federation, task, _read_record(federation.data, task))


def _add_new_uses(federation: Federation, task: str, history: SideHistory) -> SideHistory:
    """Return the history with the sides of the data sets of all versions, runs and trainings that it lacks."""
    data = federation.data
    uses = sorted(_list_new_uses(federation, task, set(history.uses)))
    known = history.known
    unreadable = list[str]()
    # First try the damaged data sets again, and then add the new uses, the oldest first.
    for dataset_id in history.unreadable:
        index = find_dataset(data, task, dataset_id)
        if index is None or (sides := find_sides(data, index, known, is_trained=True)) is None:
            unreadable.append(dataset_id)
        else:
            known = known.merge(sides)
    history = replace(history, known=known, unreadable=tuple(unreadable))
    for use in uses:
        if use.dataset_id is None:
            continue
        history = history.with_dataset(data, task, use.dataset_id, is_simulated=use.is_simulated)
        known = history.known
        # Remember how the model encoded its table, so that rows are still recognised after the columns have changed.
        spec = None if use.spec_key is None else find_record(federation.models, use.spec_key, TaskSpec)
        columns = None if spec is None else without_tokenizer_file(spec.input_spec.columns or {})
        if columns and columns not in known.columns:
            history = replace(history, known=replace(known, columns=(columns, *known.columns)))
    return replace(history, uses=(*history.uses, *(use.key for use in uses)))


def _has_settings(index: DataIndex, wanted: Mapping[str, Any], *names: str) -> bool:
    """Return whether a data set was imported with the `wanted` values of these fields of the hold-out."""
    had = index.source.get("hold_out")
    return had is not None and all(had.get(name, 0) == wanted[name] for name in names)


def _list_new_uses(federation: Federation, task: str, seen: Collection[str]) -> Iterator[_Use]:
    """Yield the versions, runs and trainings whose records are not among those `seen`.

    Versions are needed because they outlive their runs' records. Runs and trainings are needed because they may publish
    later, or without naming their data.
    """
    for key in federation.models.keys(keys.models_prefix(task)):
        if key.endswith(f"/{keys.MANIFEST_FILE}") and key not in seen:
            version = read_record(federation.models, key, Manifest)
            spec_key = keys.model_file(task, version.version, keys.SPEC_FILE)
            yield _Use(
                version.created_at, key, version.lineage.dataset_id, spec_key, version.lineage.simulation is not None
            )
    for key in (keys.run_record(row.run_id) for row in federation.state_table.runs() if row.task == task):
        if key not in seen and (run := find_record(federation.runs, key, RunRecord)) is not None:
            spec_key = keys.program_file(task, run.program_id, keys.SPEC_FILE)
            yield _Use(run.created_at, key, None if run.input.is_evaluation else run.dataset_id, spec_key)
    for key in (keys.training_file(one, keys.TRAINING_FILE) for one in training_ids(federation.runs)):
        if key not in seen and (training := find_record(federation.runs, key, TrainingRecord)) is not None:
            yield _Use(training.created_at, key, training.dataset_id if training.task == task else None)


def _read_record(data: ObjectStore, task: str) -> SideHistory:
    if data.find(keys.known_sides(task)) is None:
        return SideHistory()
    body = data.get(keys.known_sides(task))
    try:
        return _decode_record(body)
    except BadZipFile, EOFError, KeyError, ValueError:  # it is damaged, and the data sets are read again
        return SideHistory()


def _decode_record(body: bytes) -> SideHistory:
    with np.load(io.BytesIO(body), allow_pickle=False) as stored:
        columns, datasets, uses, unreadable = json.loads(stored["about"].tobytes())
        fingerprints = dict(zip(stored["images"].tolist(), map(bytes, stored["fingerprints"]), strict=True))
        entries, owned = (_add_sources(stored[name]) for name in ("entries", "owned"))
        known = KnownSides(entries, fingerprints, tuple(columns), owned)
    return SideHistory(known, tuple(datasets), tuple(uses), tuple(unreadable))


def _add_sources(entries: Array) -> Array:
    """Return stored entries as `ENTRY`. In those without sources, each example is its own."""
    return entries if entries.dtype == ENTRY else make_entries(entries["key"], entries["side"], entries["trained"])


def _write_record(data: ObjectStore, task: str, history: SideHistory) -> None:
    """Store the history as an `.npz` file.

    `about` is JSON with all that is not an array. `entries` and `owned` are those of `KnownSides`. `images` has the
    keys of the images, and `fingerprints` their thumbnails in the same order, one row of bytes each.
    """
    known = history.known
    body = io.BytesIO()
    about = json.dumps([known.columns, history.datasets, history.uses, history.unreadable])
    np.savez(
        body,
        about=np.frombuffer(about.encode(), np.uint8),
        entries=known.entries,
        owned=known.owned,
        images=np.fromiter(known.fingerprints, np.uint64),
        fingerprints=np.array([np.frombuffer(one, np.uint8) for one in known.fingerprints.values()], np.uint8),
    )
    data.put(keys.known_sides(task), body.getvalue())
