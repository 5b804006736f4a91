"""Check that a run's data have the clients and the test sets that its input asks for.

`run.py` in this folder calls these checks before a run starts. Each raises `InvalidRunInput` or `DataNotFound` with the
field to change. `wanted` is the run's input, and `spec` is the task's `task.json`. `index` describes the imported data:
its `clients`, the size of its common test set (`test_examples`), and the clients' own test sets (`client_tests`). A
task without imported data has an empty index.

`wanted.functions` is the number of clients in a round that Lambda functions train on imported data. The input gives it
as `clients_per_round`, or as `cohort.lambda`. `wanted.cohorts` names the clients of each round, in place of a random
selection.
"""

from edgetrain.contracts import (
    DataIndex,
    RunInput,
    SiteNeeds,
    TaskSpec,
)
from edgetrain.errors import DataNotFound, InvalidRunInput
from edgetrain.federated import sampling


def check_target(wanted: RunInput, index: DataIndex, needs: SiteNeeds) -> None:
    """Check that something measures each round of a run that has a `target`, the metric's value at which it stops.

    `needs` has what the policies of the run's sites require.
    """
    # `noisy` are the sites that add noise to their metrics, which measure only the last model.
    if wanted.target is not None and len(needs.noisy) == len(wanted.sites) and not index.test_examples:
        raise InvalidRunInput("target: expected none, because these sites measure only the last model, with noise")


def check_without_data(wanted: RunInput) -> None:
    """Check a run of a task without imported data: it may need neither clients for functions nor a test set."""
    if wanted.functions:
        raise DataNotFound(
            f"cohort.lambda is {wanted.functions}, "
            f"but task {wanted.task!r} has no imported data for functions to train on: leave out --clients-per-round, "
            "so that only devices train, or import some with `edgetrain data import`"
        )
    if wanted.privacy is not None and wanted.privacy.max_error is not None:
        raise InvalidRunInput(
            "privacy.max_error: expected none, because a private run without imported data measures no model"
        )


def check_clients(wanted: RunInput, index: DataIndex) -> None:
    """Check that the data have the clients that the run asks for."""
    at_most = f"expected at most {len(index.clients)}, the number of clients in the data of task {wanted.task!r}"
    if wanted.functions > len(index.clients):
        field = "clients_per_round" if wanted.cohort is None else "cohort.lambda"
        raise InvalidRunInput(f"{field} is {wanted.functions}: {at_most}")
    # The quorum is the least number of accepted updates with which a round succeeds.
    if wanted.quorum > max(wanted.clients_per_round, len(index.clients)):
        raise InvalidRunInput(f"min_clients is {wanted.quorum}: {at_most}")
    for number, cohort in enumerate(wanted.cohorts or (), 1):
        try:
            # Only the check is needed: it fails for a name that the data lack.
            sampling.select_by_name(index.clients, cohort)
        except ValueError as error:
            raise InvalidRunInput(
                f"cohorts: that of round {number}: {error} in the data of task {wanted.task!r}"
            ) from error


def check_metrics(wanted: RunInput, index: DataIndex, spec: TaskSpec) -> None:
    """Check that the task and its test sets can give the metrics and the statistics that a run asks for."""
    # With `local`, clients keep the moving means and variances of their normalisation layers. Those of the published
    # model are then computed from the common test set, unless the run is private.
    needs_statistics = wanted.norm_statistics == "local" and (wanted.sites or spec.statistics)
    if needs_statistics and wanted.privacy is None and not index.test_examples:
        raise InvalidRunInput(
            "norm_statistics is 'local': expected average, because there is no test set to compute them from"
        )
    if wanted.evaluation_clients > len(index.client_tests):
        how = "--test-share in a simulation" if spec.reads_own_data else "`edgetrain data hold-out`"
        raise InvalidRunInput(
            f"evaluation_clients is {wanted.evaluation_clients}: expected at most {len(index.client_tests)}, the "
            f"number of clients with their own test set in the data of task {wanted.task!r} (create them with {how})"
        )
    if wanted.target is not None and wanted.device_metrics is False and not index.test_examples:
        raise InvalidRunInput(
            f"target is set, but device_metrics is false and task {wanted.task!r} has no test set here, "
            "so nothing measures a model: leave out one of them"
        )
    if wanted.target is not None and wanted.target.metric not in {"loss", *spec.metrics}:
        raise InvalidRunInput(
            f"target.metric is {wanted.target.metric!r}: expected one of {', '.join(['loss', *spec.metrics])}"
        )
