"""Compares three ways to train a model: centrally, centrally with large batches, and by a federation.

Central training runs the federation's own training program, in one process and one thread, on all clients' examples.
It starts from the same weights and by default uses the same number of examples.

A *way* is one of the three. The federated way is a run that exists already, and is only read. Its *curve*, like those
of the central ways, has the test metrics over the epochs trained so far. Three objects describe the run: `RunDocument`
has its input and rounds, `RunRecord` what was fixed at its start, and `RunFacts` all that its report shows, including
the task's spec and the index of the data. `client` has the settings of the clients' training.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, Final, Literal

import numpy as np
import numpy.typing as npt

from edgetrain import keys
from edgetrain.cloud.federation import Federation
from edgetrain.contracts.trainers import without_central
from edgetrain.documents.comparison import ComparisonDocument, CostItem, CurvePoint, WayDocument
from edgetrain.documents.runs import RoundDocument, RunDocument
from edgetrain.errors import ModelDiverged, TrainingFailed, UsageError
from edgetrain.federated import weights
from edgetrain.federated.auxiliary_tensors import drop_auxiliary_tensors
from edgetrain.federated.privacy.budgets import INSTEAD_OF_CENTRAL, refuse_without_privacy
from edgetrain.federated.privacy.measurements import require_force
from edgetrain.models.runtime.central import Plan, Point, large_batch, marks_of, plain, train_centrally
from edgetrain.models.runtime.metrics.evaluation import evaluate
from edgetrain.models.runtime.programs import apply_thresholds
from edgetrain.models.runtime.steps import examples_trained
from edgetrain.models.runtime.stored_examples import Examples
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.runs.records import read_run
from edgetrain.server.history.facts import RunFacts
from edgetrain.server.history.reading import read_facts
from edgetrain.server.reports import prices
from edgetrain.server.reports.costs import bytes_out_of_clients, cost_of
from edgetrain.server.state.lapses import record_lapse
from edgetrain.server.state.published_versions import read_manifests
from edgetrain.server.state.run_history import read_run_record
from edgetrain.simulation.baselines.pooled import read_pooled_examples
from edgetrain.storage.base import read_verified

#: Receives the way that is being trained, the finished epochs and the total.
Progress = Callable[[str, float, float], None]
Central = Literal["central", "large_batch"]
SECONDS_PER_HOUR: Final = 3_600


@dataclass(frozen=True)
class Settings:
    """The settings of a comparison.

    Attributes:
        times: The factor by which large batches exceed the clients' batch size.
        warm_up_epochs: The epochs after which large batches reach their learning rate.
        instance: The SageMaker instance type whose price is used for central training.
        epochs: The epochs of central training. None: as many as the run has trained.
        force: Whether a private run's data may be used, which ends the epsilon of its versions.
    """

    times: int = 4
    warm_up_epochs: float = 5.0
    instance: str = "ml.m5.large"
    epochs: float | None = None
    force: bool = False

    def __post_init__(self) -> None:
        if self.times < 1:
            raise UsageError(f"the factor for large batches is {self.times}: expected at least 1")
        if self.warm_up_epochs < 0:
            raise UsageError(f"the warm-up has {self.warm_up_epochs} epochs: expected 0 or more")
        if self.epochs is not None and self.epochs <= 0:
            raise UsageError(f"central training has {self.epochs} epochs: expected more than 0")
        if self.instance not in prices.SAGEMAKER_HOUR:
            known = ", ".join(prices.SAGEMAKER_HOUR)
            raise UsageError(f"the price of instance type {self.instance!r} is unknown: expected one of {known}")


@dataclass(frozen=True)
class _Pooled:
    """Program, weights and data for central training. `size` is that of all clients' objects in bytes."""

    program: TrainingProgram
    initial: dict[str, npt.NDArray[np.float32]]
    train: Examples
    test: Examples
    size: int


def compare(federation: Federation, run_id: str, settings: Settings, progress: Progress) -> ComparisonDocument:
    """Train a run's model centrally as well, and compare the results.

    Keeps all clients' examples in memory.

    Raises:
        RunNotFound: the run does not exist.
        UsageError: the run has a learner, a trainer, sites or only devices; it has the strategy fedmuon without the
            task's `fedsgd` defaults; or it has no evaluated round.
        InvalidRunInput: the data have a privacy budget, or the run is private and that is not forced.
        DataInvalid: a stored object does not match the index or the run's record.
    """
    # The phases are: refuse runs that cannot be compared, describe the federated way from its records, and train in
    # both central ways.
    run = read_run(federation, run_id)
    # Central training adds no noise, so it is refused for data with a privacy budget.
    refuse_without_privacy(federation.state_table.privacy_budget(run.input.task), INSTEAD_OF_CENTRAL)
    record = read_run_record(federation.runs, run_id)
    # A learner, such as boosted trees, computes its model from sums. A trainer is the user's own training code.
    if record.learner is not None:
        raise UsageError(
            f"run {run_id!r} has the learner {record.method}, which gives the same model on pooled data if all clients "
            "take part: expected a network's run; `edgetrain simulate --baselines` compares it with clients alone"
        )
    if record.trainer is not None:
        raise UsageError(without_central(run.input.task))
    if run.input.sites:
        raise UsageError(f"the data of run {run_id!r} are at its sites: expected a run on imported data")
    # With fedmuon, the server's optimiser does the real work, so the clients' optimiser alone would make central
    # training look bad. A run with the task's `fedsgd` defaults is the exception, because central training then takes
    # the task's own settings for clients (see `local` below).
    has_fedsgd = record.defaults is not None and record.defaults.fedsgd is not None
    if run.input.strategy.name == "fedmuon" and not has_fedsgd:
        raise UsageError(
            f"run {run_id!r} has the strategy fedmuon: "
            "expected another, or compare it with `edgetrain train --optimizer muon`"
        )
    why = f"run {run_id!r} is private, and no epsilon would cover a central training on its data"
    instead = "a run without privacy, or `edgetrain simulate --baselines` on public data"
    ends_epsilon = require_force(why if record.is_protected else None, force=settings.force, instead=instead)
    rounds = tuple(round_ for round_ in run.rounds if round_.metrics)
    if not rounds:
        raise UsageError(f"run {run_id!r} has no evaluated round: expected a run with at least one")
    facts = read_facts(federation, run_id)
    if not facts.data.clients:
        raise UsageError(f"the data of run {run_id!r} are on its devices: expected a run on imported data")
    pooled = _read_pooled(federation, facts)
    # This empty marker lets the report on the task's privacy show that a private run's data were also used without
    # privacy. Any other run is listed as such a use anyway.
    if run.input.privacy is not None:
        federation.runs.put_once(keys.central_comparison(run_id), b"")
    if ends_epsilon:
        for version in read_manifests(federation.models, record.task, with_deleted=True):
            if version.lineage.run_id == run_id:
                record_lapse(
                    federation.models, version, f"a comparison has used the data of run {run_id} without noise"
                )
    begin = evaluate(pooled.program, pooled.initial, *pooled.test)
    federated = _summarise_federated_run(
        run, rounds, facts, _point(Point(0.0, 0.0, begin), facts.spec.score), len(pooled.train[0])
    )
    # The defaults for `fedsgd` and for DP-SGD give clients settings that rely on the server's optimiser. If the run has
    # either, central training takes the task's own settings for clients, and not those of the run.
    local = run.model_copy(update={"client": facts.spec.client}) if has_fedsgd or record.has_dp_sgd else run
    # A `Plan` is a batch size with a course of the learning rate. That of `plain` is constant.
    small = plain(local.client.batch_size, local.client.learning_rate)
    large = large_batch(small, settings.times, settings.warm_up_epochs, local.client.optimizer)
    epochs = settings.epochs or federated.epochs
    plans: dict[Central, Plan] = {"central": small, "large_batch": large}
    central = tuple(
        _central(way, plan, local, pooled, epochs, settings.instance, progress) for way, plan in plans.items()
    )
    return ComparisonDocument(
        task=facts.spec.task,
        model=facts.spec.model,
        parameters=facts.spec.parameters,
        program_id=run.program_id,
        dataset_id=run.dataset_id,
        generated=facts.is_generated,
        clients=len(facts.data.clients),
        examples=len(pooled.train[0]),
        test_examples=len(pooled.test[0]),
        metric=facts.spec.score,
        run_id=run_id,
        rounds=len(rounds),
        clients_per_round=run.input.clients_per_round,
        # Clients that take one step on all their examples, or a fixed number of steps, do not train by epochs.
        local_epochs=None if run.client.full_batch or run.client.steps else run.client.epochs,
        optimizer=run.client.optimizer,
        strategy=run.input.strategy,
        seed=run.input.seed,
        times=settings.times,
        instance=settings.instance,
        prices_region=prices.REGION,
        prices_date=prices.DATE,
        ways=(*central, federated),
    )


# --- the federated way ------------------------------------------------------------------------------------


def _summarise_federated_run(
    run: RunDocument, rounds: tuple[RoundDocument, ...], facts: RunFacts, begin: CurvePoint, examples: int
) -> WayDocument:
    """Return the federated way from the run's evaluated `rounds`.

    `begin` is the point of the initial weights, and `examples` is the number of all clients' training examples. With
    `full_batch`, a client's batch is all its examples, so the batch size is given as that of the largest client.
    """
    # Epochs are the examples that the accepted updates have trained on, divided by those of all clients.
    curve = [begin]
    trained = 0
    seconds = 0.0
    for round_ in rounds:
        trained += sum(examples_trained(update.num_examples, run.client) for update in round_.updates)
        seconds += round_.seconds
        curve.append(_point(Point(trained / examples, seconds, round_.metrics), facts.spec.score))
    cost = cost_of(facts)
    return WayDocument(
        way="federated",
        batch_size=max(one.num_examples for one in facts.data.clients)
        if run.client.full_batch
        else run.client.batch_size,
        learning_rate=rounds[-1].client_learning_rate,
        warm_up_epochs=0.0,
        **_last(curve),
        bytes_from_owners=bytes_out_of_clients(facts.rounds),
        bytes_to_owners=facts.model_bytes * sum(round_.clients for round_ in facts.rounds),
        dollars=cost.dollars,
        costs=tuple(CostItem(what=line.what, arithmetic=line.arithmetic, dollars=line.dollars) for line in cost.lines),
        error=None,
    )


# --- the central ways -------------------------------------------------------------------------------------


def _central(
    way: Central, plan: Plan, run: RunDocument, pooled: _Pooled, epochs: float, instance: str, progress: Progress
) -> WayDocument:
    """Train centrally by one plan, and return its curve and cost. A training that diverges keeps its curve so far."""
    # The numbers of trained examples after which the model is evaluated. The first point is that of the initial
    # weights, and comes before any training, so `curve` has it even if the training diverges.
    marks = marks_of(len(pooled.train[0]), epochs)
    points = train_centrally(
        pooled.program,
        pooled.initial,
        pooled.train,
        pooled.test,
        run.client,
        plan,
        marks,
        np.random.default_rng(run.input.seed),
    )
    curve = []
    error = None
    try:
        for point in points:
            curve.append(_point(point, pooled.program.spec.score))
            progress(way, point.epochs, epochs)
    except (TrainingFailed, ModelDiverged) as failure:
        error = f"{type(failure).__name__}: {failure}"
    price = prices.SAGEMAKER_HOUR[instance]
    hours = curve[-1].seconds / SECONDS_PER_HOUR
    cost = CostItem(
        what=f"SageMaker, {instance}",
        arithmetic=(
            f"{curve[-1].seconds:,.1f} s / 3,600 x {price.dollars} dollars per hour, without the start of the instance"
        ),
        dollars=price.of(hours),
    )
    return WayDocument(
        way=way,
        batch_size=plan.batch_size,
        learning_rate=plan.learning_rate,
        warm_up_epochs=plan.warm_up_epochs,
        **_last(curve),
        bytes_from_owners=pooled.size,
        bytes_to_owners=0,
        dollars=cost.dollars,
        costs=(cost,),
        error=error,
    )


# --- what they share --------------------------------------------------------------------------------------


def _read_pooled(federation: Federation, facts: RunFacts) -> _Pooled:
    """Read the run's program, its initial weights (the global model of round 0), and its examples.

    The test examples and the thresholds are those of the run's own metrics, as for a simulation's baselines.
    """
    record = facts.record
    body = federation.models.get(keys.program_file(record.task, record.program_id, keys.PROGRAM_FILE))
    program = TrainingProgram(body, apply_thresholds(facts.spec, record.thresholds))
    initial = read_verified(federation.runs, keys.global_model(record.run_id, 0), record.initial_sha256)
    train, test = read_pooled_examples(federation, record, program)
    return _Pooled(
        program=program,
        # A strategy's auxiliary tensors are stored with the global model, but are not weights of the program.
        initial=drop_auxiliary_tensors(weights.decode(initial)),
        train=train,
        test=test,
        size=sum(stored.size for member in facts.data.clients if (stored := federation.data.find(member.key))),
    )


def _point(point: Point, score: str) -> CurvePoint:
    return CurvePoint(
        epochs=round(point.epochs, 4),
        seconds=round(point.seconds, 3),
        score=point.metrics.get(score),
        loss=point.metrics["loss"],
    )


def _last(curve: Sequence[CurvePoint]) -> dict[str, Any]:
    """Return the curve and the values of its last point, as fields of a way."""
    end = curve[-1]
    return {"curve": tuple(curve), **end.model_dump()}
