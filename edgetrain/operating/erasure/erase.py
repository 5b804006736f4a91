"""Erase one client from a task (docs/privacy.md#erase-a-client), for `edgetrain data erase` and `Deployment.erase`.

`erase_client` checks that no run or training is in progress. It replaces the data sets that have the client, deletes
its examples, updates and states with all from which those could be computed, and removes single examples from results
and versions. Published models keep what they have learned, so the result lists the rounds and trainings that the client
took part in. Every step can be repeated. The other modules of this package have the steps.

- A `Federation` has a deployment's stores. Its `data`, `runs` and `models` are the three buckets.
- An *index* is the record that describes one imported data set. Data sets are immutable, so one with the client is
  *retired*: its index lists the client in `erased`, and a successor without the client replaces it.
- *Single examples* are test examples that a result quotes, such as the worst images. Results do not record whose they
  are, so all of them are removed.
- A *training* is a central training. *Counts* are what devices report to the fleet's monitoring.
"""

import time
from collections.abc import Callable, Iterable, Iterator, Sequence

from edgetrain import keys
from edgetrain.cloud.federation import Federation
from edgetrain.cloud.registry import list_models
from edgetrain.common.text.numbers import named_ranges
from edgetrain.contracts import AT_SITES, RunRecord, RunRow, TrainingOutcome, TrainingRecord
from edgetrain.contracts.deletions import RoundPart
from edgetrain.datasets.owners import client_id
from edgetrain.documents.general import ErasedDocument
from edgetrain.errors import DataNotFound, UsageError
from edgetrain.federated.privacy.origins import has_public_test
from edgetrain.ids import is_id
from edgetrain.migrations.deployment.rewriting import GetPublisher
from edgetrain.migrations.deployment.stray_files import remove_stray_files
from edgetrain.migrations.deployment.version_examples import erase_in_versions
from edgetrain.operating.erasure.examples import (
    delete_examples,
    delete_notes,
    list_recoverable_datasets,
    own_keys,
    read_indexes,
    retire_datasets,
)
from edgetrain.operating.erasure.results import erase_run_results, erase_training_results
from edgetrain.operating.erasure.successors import has_client
from edgetrain.operating.erasure.updates import RunErasure, index_published_models, list_erased_rounds, plan_run_erasure
from edgetrain.server.state.current_task import find_index
from edgetrain.storage.base import ObjectStore, find_record, parse_record, read_recoverable


def erase_client(
    federation: Federation,
    task: str,
    client: str,
    confirm: Callable[[], None] = lambda: None,
    get_publisher: GetPublisher | None = None,
    announce: Callable[[str], None] = lambda _: None,
) -> ErasedDocument:
    """Delete a client's examples, updates, states and counts. A call that was interrupted is completed by the next one.

    `announce` is told what goes with the client. Then `confirm` is called, before the first change, and may raise.
    `get_publisher` returns the signer of manifests, and is called only if a signed version has to change.

    Raises:
        DataNotFound: the task has never had this client.
        UsageError: a run or a training of the task is in progress.
        DataInvalid: a version that may have the client's examples is damaged, or an archive of the task's sources is.
    """
    planned = _plan_runs(federation, task, client)
    if not any(plan.has_taken_part for plan in planned):
        _check_known(federation, task, client)
    _check_idle(federation, task)
    for sentence in filter(None, map(_describe_loss, planned)):
        announce(sentence)
    for dataset_id in list_recoverable_datasets(federation.data, task):
        announce(
            f"Data set {dataset_id} was deleted, and can then no longer be recovered. "
            "To keep it, recover it first (docs/runbook.md#recover-a-deleted-object)."
        )
    confirm()
    _check_idle(federation, task)  # one may have started while the user was asked
    # Feedback goes first, so that no training can add it to a data set afterwards.
    sent = 0 if federation.feedback is None else federation.feedback.erase(task, client)
    indexes = read_indexes(federation.data, task)
    retired = retire_datasets(federation, indexes, client)
    _check_idle(federation, task)  # one may have started on a data set before that was retired
    # An import's notes may quote the client's cells and file names.
    delete_notes(federation.data, task, client)
    objects = delete_examples(federation.data, task, client)
    runs = _list_runs(federation, task)
    planned = _plan_runs(federation, task, client)  # a run may have ended while the user was asked
    objects += sum(plan.delete(federation.runs, time.time()) for plan in planned)
    objects += _delete_states(federation.data, client, planned)
    trainings = [training for training in _list_trainings(federation, task) if training.dataset_id in retired]
    results, versions = _erase_results(federation, task, runs, get_publisher)
    if federation.devices is not None:
        published = (manifest.version for manifest in list_models(federation, task, with_deleted=True))
        federation.devices.monitoring.erase(client, task, published)
    # All stray files are removed from the task's archives, because nothing records which client's data led to one.
    strays = remove_stray_files(federation.models, task)
    current = find_index(federation.data, task)
    return ErasedDocument(
        task=task,
        client=client,
        deleted_objects=objects + results + sent,
        retired_datasets=tuple(retired),
        dataset_id=None if current is None else current.dataset_id,
        clients=0 if current is None else len(current.clients),
        rounds=_list_rounds(federation.runs, planned, (None,)),
        emptied_rounds=_list_rounds(federation.runs, planned, ("updates", "model")),
        exposing_versions=tuple(sorted({version for plan in planned for version in plan.exposing_versions})),
        trainings=tuple(training.training_id for training in trainings),
        changed_versions=tuple(versions),
        runs_with_values=tuple(row.run_id for row in runs if _has_values(federation.runs, row.run_id)),
        stray_files=tuple(sorted({file.path for file in strays})),
    )


def _plan_runs(federation: Federation, task: str, client: str) -> list[RunErasure]:
    """Return what is left to delete of the client in each run of the task."""
    published = index_published_models(federation.runs, list_models(federation, task))
    return [plan_run_erasure(federation.runs, row.run_id, client, published) for row in _list_runs(federation, task)]


def _describe_loss(plan: RunErasure) -> str | None:
    """Return a sentence on what a run loses besides the client's own objects, if anything."""
    losses = []
    if rounds := plan.list_rounds("updates"):
        losses.append(f"all updates of {named_ranges('round', rounds)}")
    if rounds := plan.list_rounds("model"):
        losses.append(f"the global models of {named_ranges('round', rounds)}")
    if not losses:
        return None
    return (
        f"Run {plan.run_id} loses {' and '.join(losses)}, from which the update of {plan.client} could be computed. "
        "These rounds can then no longer be verified. Published versions stay."
    )


def _delete_states(data: ObjectStore, client: str, planned: Iterable[RunErasure]) -> int:
    """Delete what strategies keep for the client between rounds, and return the number of objects."""
    takes_all = {plan.run_id: plan.takes_all_states for plan in planned}
    states = [
        version
        for version in data.versions(keys.STATES_PREFIX)
        if (found := keys.CLIENT_STATE.match(version.key))
        and found["run"] in takes_all
        and (found["client"] == client or takes_all[found["run"]])
    ]
    data.delete(states)
    return len({version.key for version in states})


def _list_rounds(
    runs: ObjectStore, planned: Iterable[RunErasure], parts: Sequence[RoundPart | None]
) -> dict[str, tuple[int, ...]]:
    """Return, by run, the rounds that have lost one of these parts in this or an earlier erasure of the client."""
    rounds = {plan.run_id: list_erased_rounds(runs, plan.run_id, plan.client, parts) for plan in planned}
    return {run_id: tuple(numbers) for run_id, numbers in rounds.items() if numbers}


def _has_values(runs: ObjectStore, run_id: str) -> bool:
    """Return whether a run still has models of rounds that can contain the values of single examples.

    That is so for trees that were grown without a `min_group`. The erasure only reports such runs.
    """
    run = find_record(runs, keys.run_record(run_id), RunRecord)
    if run is None or not run.exposes_values:
        return False
    # `RUN_CONTENT` matches the keys that are removed when a run is deleted, such as those of its weights.
    return any(map(keys.RUN_CONTENT.fullmatch, runs.keys(keys.run_prefix(run_id))))


def _check_known(federation: Federation, task: str, client: str) -> None:
    """Raise `DataNotFound` unless the task's data sets or its fleet have a trace of this client.

    A client that was erased before still counts, so that an interrupted erasure can be repeated.
    """
    data = federation.data
    if not is_id(client) or not (
        own_keys(data, task, client)
        or any(client in index.erased or has_client(data, index, client) for index in read_indexes(data, task))
        or federation.tickets.checked_in(task, client) is not None
        or _has_counts(federation, task, client)
        or (federation.feedback is not None and federation.feedback.list_sent_by(task, client))
    ):
        # An import derives a valid id from a name that is not one. That id is only suggested, and not erased, because
        # it may be another client's.
        hint = "" if is_id(client) else f" (an import gives this name the id {client_id(client)})"
        raise DataNotFound(
            f"task {task!r} has no client {client!r}{hint}: expected a name that `edgetrain data import` listed, "
            "or the id of a device or browser from the column `client` of `edgetrain devices clients`"
        )


def _has_counts(federation: Federation, task: str, client: str) -> bool:
    """Return whether the fleet's monitoring has counts from this client, even if they are not processed yet."""
    if federation.devices is None:
        return False
    store = federation.devices.monitoring
    is_waiting = any((one.task, one.source) == (task, client) for _, one in store.read_received())
    return is_waiting or any(row.task == task for row in store.list_sources(client))


def _check_idle(federation: Federation, task: str) -> None:
    """Raise `UsageError` if a run or a central training of the task is in progress."""

    def is_running(arn: str) -> bool:
        execution = federation.executions.describe(arn)
        return execution is not None and execution.status == "RUNNING"

    for row in _list_runs(federation, task):
        # The row alone may be out of date, so the execution is asked, too.
        if row.status == "RUNNING" and is_running(row.execution_arn):
            raise UsageError(
                f"run {row.run_id!r} of task {task!r} is in progress: "
                f"wait for its end, or stop it with `edgetrain runs stop {row.run_id}`, and erase then"
            )
    for training in _list_trainings(federation, task):
        outcome = find_record(
            federation.runs, keys.training_file(training.training_id, keys.OUTCOME_FILE), TrainingOutcome
        )
        # A training writes its outcome when it ends. One that was stopped may have none, so the execution is asked.
        if outcome is None and is_running(training.execution_arn):
            raise UsageError(
                f"training {training.training_id!r} of task {task!r} is in progress: wait for its end, and erase then"
            )


def _list_runs(federation: Federation, task: str) -> list[RunRow]:
    """Return the state table's rows of all runs of the task."""
    return [row for row in federation.state_table.runs() if row.task == task]


def _list_trainings(federation: Federation, task: str) -> Iterator[TrainingRecord]:
    """Return the records of all central trainings of the task, also those that were deleted and can be recovered."""
    stored = federation.runs.versions(keys.TRAININGS_PREFIX)
    bodies = read_recoverable(federation.runs, (one for one in stored if one.key.endswith(f"/{keys.TRAINING_FILE}")))
    trainings = (parse_record(body, key, TrainingRecord) for key, body in sorted(bodies.items()))
    return (training for training in trainings if training.task == task)


def _erase_results(
    federation: Federation, task: str, runs: Iterable[RunRow], get_publisher: GetPublisher | None
) -> tuple[int, list[int]]:
    """Erase the single examples in all results whose data set is retired or gone.

    Returns:
        The number of deleted objects, and the numbers of the changed versions.
    """
    indexes = read_indexes(federation.data, task)
    # `spared` are the data sets whose results cannot quote an erased client: those without an erasure, and the stand-in
    # id of runs whose data are at sites.
    spared = {AT_SITES, *(index.dataset_id for index in indexes if not index.erased)}
    for row in runs:
        run = find_record(federation.runs, keys.run_record(row.run_id), RunRecord)
        if run is None or run.dataset_id not in spared:
            erase_run_results(federation.runs, row.run_id)
    trainings = (one.training_id for one in _list_trainings(federation, task) if one.dataset_id not in spared)
    objects = sum(erase_training_results(federation, training_id) for training_id in trainings)
    # A version keeps its examples if they are from a test set that belongs to no client.
    spared |= {index.dataset_id for index in indexes if has_public_test(index)}
    return objects, erase_in_versions(federation.models, task, spared, get_publisher)
