"""Restrict an imported test set to the examples that are new to the versions that are measured on it (ADR 61).

An import records which test examples the task's other data sets have for training (`DataIndex.trained_tests`). A
version *knows* those of its own data set, and of those of its *ancestors*, whose weights it has or continues.
"""

from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress

from edgetrain import keys
from edgetrain.contracts import DataIndex, Lineage, Manifest
from edgetrain.contracts.datasets import are_enough
from edgetrain.errors import InvalidRunInput, ObjectNotFound
from edgetrain.storage.base import parse_record

#: Reads an object of ModelsBucket.
Get = Callable[[str], bytes]


class NotComparable(Exception):
    """A version cannot be measured on these examples. The message is the reason, worded to follow "because"."""


def list_ancestors(manifest: Manifest, get: Get) -> Iterator[Manifest | None]:
    """Yield the versions whose weights this one has or continues, nearest first. None stands for a missing one."""
    parent = manifest.lineage.weights_of or manifest.lineage.base_version
    # A parent is always older, which also guarantees that the chain ends.
    if isinstance(parent, int) and parent < manifest.version:
        key = keys.model_file(manifest.task, parent, keys.MANIFEST_FILE)
        found = None
        with suppress(ObjectNotFound):
            found = parse_record(get(key), key, Manifest)
        yield found
        if found is not None:
            yield from list_ancestors(found, get)


def find_known_tests(index: DataIndex, versions: Iterable[Manifest | None], get: Get) -> int:
    """Return the test examples that any of the versions knows, with a bit for each row.

    Raises:
        NotComparable: they cannot be told, or too few others remain.
    """
    known = 0
    for version in filter(None, versions):
        for dataset_id in _list_datasets(index, version, get):
            if (rows := index.find_trained_tests(dataset_id)) is None:
                raise NotComparable(f"nothing shows which test examples version {version.version} has trained on")
            known |= rows
        if not are_enough(index.test_examples - known.bit_count(), index.test_examples):
            raise NotComparable(
                f"version {version.version} has trained on {known.bit_count():,} of the {index.test_examples:,} "
                "test examples, or on their sources"
            )
    return known


def select_new_tests(
    index: DataIndex, own: Manifest | None, other: Manifest | None, get: Get
) -> tuple[DataIndex, str | None]:
    """Return the index with the test examples that are new to two versions, and None.

    If the `other` one is not comparable, the examples are those that are new to `own`, and the reason follows.

    Raises:
        NotComparable: `own` is not comparable.
    """
    try:
        return index.without_tests(find_known_tests(index, (own, other), get)), None
    except NotComparable as reason:
        return index.without_tests(find_known_tests(index, [own], get)), str(reason)


def knows_client_tests(index: DataIndex, version: Manifest, get: Get) -> bool:
    """Return whether a comparable version may have trained on examples of the clients' own test sets."""
    return not set(index.trained_client_tests).isdisjoint(_list_datasets(index, version, get))


def explain_known_tests(index: DataIndex, version: Manifest, get: Get) -> str | None:
    """Return why a version is not comparable on an imported test set, worded to follow "because"; None if it is."""
    try:
        find_known_tests(index, [version] if index.test_examples else [], get)
    except NotComparable as reason:
        return str(reason)
    return None


def refuse_version(reason: object, afresh: str) -> InvalidRunInput:
    """Return the error for measuring or continuing a version that is not comparable.

    `afresh` is the command that trains from new weights.
    """
    return InvalidRunInput(
        f"no figure can be stated, because {reason}: measure it on new files, with `edgetrain evaluate --data`, "
        f"or start afresh with `{afresh}`, without --base-version"
    )


def _list_datasets(index: DataIndex, version: Manifest, get: Get) -> set[str]:
    """Return the ids of the data sets that a version may know."""
    datasets = set[str]()
    for one in (version, *list_ancestors(version, get)):
        lineage = Lineage() if one is None else one.lineage
        dataset_id = lineage.dataset_id
        if lineage.simulation is not None and not lineage.has_example_hashes and dataset_id != index.dataset_id:
            raise NotComparable(
                f"version {version.version} is from a simulation, and nothing shows what that has trained on"
            )
        if one is None:
            datasets |= {*index.trained_tests, *index.trained_client_tests}
        # A private version names no data set, so an import enters its run. A pretrained one has neither.
        elif (name := dataset_id or lineage.run_id) is not None:
            datasets.add(name)
    return datasets
