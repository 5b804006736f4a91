"""Compare a version with the one in use, before it takes that one's place.

A version's *interface* is what its callers depend on, such as the columns and the classes. A *caveat* is a sentence
that limits what a result shows, for example because a model was trained on some of the test examples. `note` receives
sentences for the user.
"""

from collections.abc import Callable, Mapping
from typing import Any

from edgetrain import keys
from edgetrain.cloud.federation import Federation
from edgetrain.common.quiet import quiet
from edgetrain.contracts import DataIndex, Manifest
from edgetrain.contracts.verdicts import Comparison, InterfaceChange
from edgetrain.errors import DataInvalid, ObjectNotFound
from edgetrain.models.evaluation.comparison import (
    allows_change,
    compare_metrics,
    explain_published_chance,
    find_test_data,
)
from edgetrain.models.evaluation.threshold_changes import add_threshold_change
from edgetrain.server.state.comparisons import read_comparison
from edgetrain.server.state.current_task import find_index, read_program
from edgetrain.server.state.live_version import find_live_manifest
from edgetrain.server.state.version_interfaces import find_change, find_live
from edgetrain.server.validation.new_tests import NotComparable, explain_known_tests
from edgetrain.storage.base import read_record, read_verified


def compare_on_same_data(
    federation: Federation, new: Manifest, old: Manifest, note: Callable[[str], None]
) -> Comparison:
    """Compare two versions, on the same examples if possible.

    If their published metrics are from different data, both are measured on one test set. That is the new version's.
    After a change of interface it is the later version's, which has today's classes and columns. The version whose test
    set is used is called the `owner`.
    """
    # This uses results that were stored for this pair of versions if there are any, and otherwise their manifests.
    published = read_comparison(federation.models.get, new, old)
    change = published.interface_change
    owner, other = (old, new) if change is not None and old.version > new.version else (new, old)
    # The id of the imported data set on which it was tested without noise, if any.
    dataset = find_test_data(owner)
    has_model = any(entry.name == keys.MODEL_FILE for entry in owner.files)
    # The published metrics have to do if they are comparable already, if the owner was not tested on imported data or
    # has no `model.tflite`, or if it is private: its epsilon would not cover a new measurement.
    if published.is_same_data or dataset is None or owner.lineage.is_private or not has_model:
        return published
    try:
        index = read_record(federation.data, keys.dataset_index(new.task, dataset), DataIndex)
        examples = read_verified(federation.data, index.test.key, index.test.sha256)
        # An import records what earlier models have trained on. For a later one, that has to be found now.
        if other.version > owner.version:
            from edgetrain.importing.side_history import read_history
            from edgetrain.importing.trained_tests import mark_trained_tests

            index = mark_trained_tests(federation, index, read_history(federation, new.task))
    except ObjectNotFound:
        note(f"The test set of version {owner.version} was deleted, so version {other.version} is not measured on it.")
        return published
    # The figure with which such a version was published may be too good, so it must not speak against the other.
    if (reason := explain_known_tests(index, other, federation.models.get)) is not None:
        summary = (
            f"Version {new.version} cannot be compared with version {old.version}, because {reason}: "
            "measure both on new files, with `edgetrain evaluate --data`."
        )
        return Comparison(version=new.version, other_version=old.version, summary=summary, interface_change=change)
    try:
        with quiet():  # LiteRT prints a greeting
            # This import loads the code that runs models, which only a new measurement needs.
            from edgetrain.server.comparison.on_test_set import measure_both

            own, measured = measure_both(federation.models, owner, other, examples, index)
    # A damaged version must not prevent its own replacement.
    except (DataInvalid, ObjectNotFound, NotComparable) as error:
        note(f"The versions are not measured on the same examples: {error}.")
        return published
    if measured.obstacle is not None:
        note(
            f"Version {other.version} is not measured on the test set of version {owner.version}, "
            f"because {measured.obstacle}: compare them on files, with `edgetrain evaluate --data`."
        )
        return published
    of_owner = own.metrics
    of_other = measured.metrics
    caveats = measured.caveats
    of_new, of_old = (of_owner, of_other) if owner is new else (of_other, of_owner)
    # Only the owner's published intervals belong to this test set.
    chance = explain_published_chance(owner, of_owner, of_other, measured.margin)
    comparison = compare_metrics(
        new.version, of_new, old.version, of_old, is_same_data=True, caveats=caveats, chance=chance
    )
    return add_threshold_change(comparison.model_copy(update={"interface_change": change}), new, old)


def announce_change(
    federation: Federation,
    given: Mapping[str, Any],
    confirm: Callable[[InterfaceChange], bool | None] | None,
    note: Callable[[str], None],
) -> dict[str, Any]:
    """Warn if a run or a training would publish a model with another interface than the live version's.

    `given` is the input of that run or training. Unless it has decided already, `confirm` is asked whether the result
    may go live, and may leave that open with None. Returns a copy of the input, with any answer as
    `accept_interface_change`.
    """
    task = given["task"]
    models = federation.models
    answer = given.get("accept_interface_change")
    if (live := find_live(models, task) or find_live_manifest(models, federation.devices, task)) is None:
        return {**given}
    if models.find(keys.program_pointer(task)) is None:  # a built-in task needs no program for central training
        return {**given}
    index = find_index(federation.data, task) or DataIndex.without_data(task)
    # `read_program` returns the pointer and the spec of the program to train. The spec shows the future interface.
    if (change := find_change(models.get, read_program(models, index)[1], live)) is None:
        return {**given}
    note(change.summary)
    if answer is None and confirm is not None:
        answer = confirm(change)
    if not allows_change(change, is_accepted=answer):
        outcome = "The result will be published, but not promoted"
        if answer is None:
            outcome += ": --yes at the start confirms the change"
        note(f"{outcome}.")
    elif answer is None and change.removed_classes:
        note("A result that has lost a class is published, but not promoted: --yes at the start confirms the change.")
    return {**given} if answer is None else {**given, "accept_interface_change": answer}
