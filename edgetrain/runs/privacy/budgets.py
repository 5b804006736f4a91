"""Show the privacy loss of a task's data, and set their budget. `Deployment.privacy` calls this.

The state table has one `PrivacyBudget` for each task, with a *share* for each private run: its rounds, noise and
sampling. The epsilons are computed from these shares whenever they are shown.

`epsilon` holds against those who do not know which clients were drawn, and `cohort_epsilon` against those who do. A run
in progress *reserves* the rounds that it still plans, and `reserved_epsilon` includes them. `lost_epsilon` is what an
operator has entered for runs that a restore from a backup has lost. Their noise is unknown, so it is simply added.
"""

from collections.abc import Iterator
from dataclasses import replace
from datetime import UTC, datetime
from typing import Final

from edgetrain import keys
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.federation import Federation
from edgetrain.cloud.outputs import read_outputs, require
from edgetrain.contracts import (
    PrivacyBudget,
    PrivacyLoss,
    RunShare,
    TrainingRecord,
)
from edgetrain.documents.privacy import PlainUse, PrivacyDocument, PrivateRun, PrivateStatistics
from edgetrain.federated.privacy.accounting import compute_privacy_loss
from edgetrain.federated.privacy.budgets import compute_spent_epsilon, list_charged_uses
from edgetrain.federated.privacy.gaussian import compute_gaussian_epsilon
from edgetrain.runs.privacy.evaluations import has_measured_clients
from edgetrain.server.state.budget_copies import change_budget, confirm_budget, propose_lost_epsilon, read_budget
from edgetrain.server.state.privacy_budgets import charged_devices, running_runs
from edgetrain.storage.base import ObjectStore, read_record
from edgetrain.storage.s3 import S3ObjectStore

#: The session's name in CloudTrail.
SESSION: Final = "edgetrain-verify"


def read_privacy(federation: Federation, task: str) -> PrivacyDocument:
    """Return the privacy loss of a task's data in all private runs, and their uses without privacy."""
    return _document(federation, read_budget(federation, task))


def set_budget(federation: Federation, task: str, epsilon: float | None, delta: float | None) -> PrivacyDocument:
    """Limit the privacy loss of a task's data in all private runs together. Without `epsilon`, remove the limit."""

    def set_limit(budget: PrivacyBudget) -> PrivacyBudget:
        return budget.model_copy(update={"epsilon": epsilon, "delta": budget.delta if delta is None else delta})

    return _document(federation, change_budget(federation, task, set_limit))


def set_lost_epsilon(federation: Federation, task: str, epsilon: float, *, force: bool = False) -> PrivacyDocument:
    """Record the epsilon of all runs whose records a restore has lost, so that private runs no longer wait."""
    return _document(federation, confirm_budget(federation, task, epsilon, datetime.now(UTC), force=force))


def open_seeds(connection: Connection) -> ObjectStore:
    """Open RunsBucket in a session of the only role that may read the secrets of private runs.

    AWS denies it to users without permission.

    These secrets are the seeds of the runs' noise, which are needed to verify a private run.

    Raises:
        CloudNotRunning: the endpoint does not respond.
        NotDeployed: the application is not deployed there.
    """
    flat = read_outputs(connection)
    require(flat, ("RunsBucket", "NoiseRoleArn"), "the application is", connection)
    credentials = connection.client("sts").assume_role(RoleArn=flat["NoiseRoleArn"], RoleSessionName=SESSION)[
        "Credentials"
    ]
    session = replace(
        connection,
        access_key=credentials["AccessKeyId"],
        secret_key=credentials["SecretAccessKey"],
        session_token=credentials["SessionToken"],
    )
    return S3ObjectStore(session.client("s3"), flat["RunsBucket"])


def _document(federation: Federation, budget: PrivacyBudget) -> PrivacyDocument:
    """Return the privacy loss of all runs together, and the loss that each run would have by itself."""
    # `devices` has the number of rounds that each device took part in, by run. Finished runs are charged for the
    # busiest device. `running` has the ids of the runs in progress that have reserved rounds.
    devices = charged_devices(federation.tickets, budget)
    running = running_runs(federation.state_table, budget, federation.executions.describe)

    def alone(share: RunShare) -> PrivacyLoss:
        return compute_privacy_loss(
            list_charged_uses(PrivacyBudget(task=budget.task, runs=(share,)), devices), budget.delta
        )

    loss = compute_privacy_loss(list_charged_uses(budget, devices), budget.delta)
    return PrivacyDocument(
        task=budget.task,
        budget=budget.epsilon,
        delta=budget.delta,
        epsilon=loss.epsilon + budget.lost_epsilon,
        cohort_epsilon=loss.cohort_epsilon + budget.lost_epsilon,
        lost_epsilon=budget.lost_epsilon or None,
        proposed_lost_epsilon=propose_lost_epsilon(federation, budget),
        confirmed_at=budget.confirmed_at,
        reserved_epsilon=compute_spent_epsilon(budget, devices, running),
        runs=tuple(
            PrivateRun(
                **share.model_dump(include={"run_id", "rounds", "noise_multiplier", "sampling_probability"}),
                **alone(share).model_dump(exclude={"delta"}),
                # `reserved` includes the rounds that are counted already.
                reserved_rounds=(share.reserved or 0) - share.rounds if share.run_id in running else 0,
                is_earlier=share.clients == "unknown",
            )
            for share in budget.runs
        ),
        # These are the releases of noisy statistics of the task's columns.
        statistics=tuple(
            PrivateStatistics(
                **share.model_dump(),
                # The cost of one release with Gaussian noise is 1 / noise_multiplier^2.
                epsilon=compute_gaussian_epsilon(share.noise_multiplier**-2, budget.delta),
            )
            for share in budget.statistics
        ),
        without_privacy=tuple(_without_privacy(federation, budget)),
    )


def _without_privacy(federation: Federation, budget: PrivacyBudget) -> Iterator[PlainUse]:
    """Yield each use of the task's data without privacy.

    It may be a program, a run, an evaluation, a comparison or a central training.
    """
    # These programs contain values that were taken from the clients' data.
    for program in budget.exposing_programs:
        yield PlainUse(kind="task", id=program)
    private = {share.run_id for share in budget.runs}
    # The table returns the newest run first, and this list begins with the oldest.
    for row in reversed(federation.state_table.runs()):
        if row.task != budget.task:
            continue
        if row.run_id in private:
            # `edgetrain compare` leaves this mark when it trains centrally on a private run's data.
            if federation.runs.find(keys.central_comparison(row.run_id)):
                yield PlainUse(kind="comparison", id=row.run_id)
        elif not row.rounds:
            if has_measured_clients(federation, row.run_id):
                yield PlainUse(kind="evaluation", id=row.run_id)
        # A run that has never selected the clients of its first round has not used the data.
        elif federation.runs.find(keys.cohort(row.run_id, 1)):
            yield PlainUse(kind="run", id=row.run_id)
    for key in federation.runs.keys(keys.TRAININGS_PREFIX):
        if key.endswith(f"/{keys.TRAINING_FILE}"):
            training = read_record(federation.runs, key, TrainingRecord)
            if training.task == budget.task:
                yield PlainUse(kind="training", id=training.training_id)
