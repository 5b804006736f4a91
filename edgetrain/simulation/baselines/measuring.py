"""Decide whether a simulation gets baselines, and measure them so that no failure costs the run.

Baselines show what federating is worth: they compare the run with all data in one place, with each client alone, and
with new clients (`rows.py`). They are trained after the run's model is finished, so an error or Ctrl-C only leaves out
rows. By default, only runs for which they are cheap get them.

A run `is_protected` if it has differential privacy, for clients or for examples. A *learner*, such as boosted trees, is
computed from sums over the examples. With `fedsgd`, each client takes one step on all its examples in a round. A row's
`outcome` compares it with the run, and is `unclear` if chance can explain the difference.
"""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final

from edgetrain.common.cores import usable_cores
from edgetrain.common.random_state import random_state_kept
from edgetrain.common.reporter import Reporter
from edgetrain.common.text.option_words import option
from edgetrain.contracts.assessment import AnswerResults
from edgetrain.contracts.baselines import INTERRUPTED, Advice, Baseline, Baselines, PersonalBaseline
from edgetrain.datasets.tables.rows import TableSource
from edgetrain.errors import EdgetrainError
from edgetrain.federated.auxiliary_tensors import Tensors
from edgetrain.inputs.declarations import is_forecast
from edgetrain.models.runtime.trainers.thread_limits import libraries_limited_to
from edgetrain.runs.inputs import compose
from edgetrain.server.history.facts import RunFacts
from edgetrain.server.reports.baselines import compare_for_new_clients, conclude, explain_personal_score
from edgetrain.server.rounds.shared import RoundStores
from edgetrain.server.state.run_context import StoredContext
from edgetrain.server.validation.run import check_run
from edgetrain.simulation.baselines.advice import FORMAT_COMMAND, advise_trees, list_advice, name_trees_task
from edgetrain.simulation.baselines.rows import Rows
from edgetrain.simulation.baselines.training import SideRuns
from edgetrain.simulation.clients import PROGRAMS
from edgetrain.simulation.joined_sums import has_all_clients
from edgetrain.simulation.personal_models import PersonalModels
from edgetrain.tasks.base import Task

#: Larger training data get baselines only on request, because they are pooled in memory:
#: examples, and their inputs together.
MAX_EXAMPLES: Final = 100_000
MAX_INPUTS: Final = 25_000_000
NOT_COVERED: Final = (
    "Epsilon does not cover these figures: they have no noise. They are not in the report or in the model's files."
)


@dataclass(frozen=True)
class FinishedRun:
    """A simulated run, with what its baselines need.

    `weights` are those that it has published, after `rounds` rounds. `own` has the clients' personal models, and
    `options` are the run's options as the user gave them.
    """

    stores: RoundStores
    task: Task
    facts: RunFacts
    weights: Tensors
    own: PersonalModels
    rounds: int
    options: Mapping[str, Any]
    #: Whether the clients are the real owners of their data, and not parts into which Edgetrain has divided them.
    has_owners: bool
    #: Whether the user has asked for the baselines, and whether any round has refused a client.
    is_asked: bool = False
    has_refusals: bool = False

    @property
    def is_pooled(self) -> bool:
        """Return whether its model is that of the joined examples. A learner's is exactly so.

        The task's `fedsgd` adds up gradients, so it differs only by rounding and by its soft bound on them.
        """
        record = self.facts.record
        defaults = self.facts.spec.run_defaults
        if self.has_refusals or record.is_protected or not has_all_clients(record):
            return False
        if record.learner is not None:
            return True
        # A network counts as pooled only by default, with the task's own `fedsgd` and no option that changes training.
        # `statistics` are moving means and variances, which are not sums of gradients.
        if self.is_asked or defaults is None or defaults.fedsgd is None or self.facts.spec.statistics:
            return False
        given = {name for name, value in self.options.items() if value is not None}
        is_local = self.facts.spec.class_weight == "balanced"  # each client counts its own classes
        return record.client.full_batch and given <= {"seed", "rounds", "run_id", "personal"} and not is_local

    @property
    def folds(self) -> AnswerResults | None:
        """Return its verdict's results for new clients, if it has any."""
        verdict = self.facts.verdict
        return None if verdict is None else verdict.new_clients

    @property
    def is_cheap(self) -> bool:
        """Return whether its task was generated, for tables or on a frozen backbone."""
        spec = self.facts.spec
        is_frozen = spec.features is not None and spec.kind != "detection" and spec.run_defaults is not None
        return self.task.task_origin is not None and (spec.has_table_defaults or is_frozen or spec.learner is not None)


def is_default(run: FinishedRun, reporter: Reporter) -> bool:
    """Return whether the run gets baselines without asking for them. A note says if only its size prevents that."""
    if not run.is_cheap or run.facts.record.is_protected:
        return False
    if (is_forecast(run.facts.spec) or run.facts.spec.kind == "survival") and len(run.facts.data.clients) == 1:
        return False
    examples = sum(member.num_examples for member in run.facts.data.clients)
    # `seen` is an example after the frozen layers, which is the form in which it is pooled.
    if examples > MAX_EXAMPLES or examples * run.facts.spec.seen.size > MAX_INPUTS:
        reporter.note(
            f"With {examples:,} examples, "
            f"the run is compared with pooled data and clients alone only if you give {option('baselines')}."
        )
        return False
    return True


def measure_baselines(run: FinishedRun, reporter: Reporter, *, is_asked: bool | None) -> Baselines | None:
    """Return the run's baselines, if it gets any. After a failure, a note says why there are none.

    Personal models are measured by default, even if the other rows are too costly.
    """
    data = run.facts.data
    if not (data.test_examples or data.client_tests):  # a regression on all rows
        if is_asked:
            reporter.note("There are no baselines, because no example is held out to compare them on.")
        return None
    has_all_rows = is_default(run, reporter) if is_asked is None else is_asked
    record = run.facts.record
    if not has_all_rows and not (is_asked is None and record.input.personal and not record.is_protected):
        return None
    try:
        return _build_table(run, reporter, has_all_rows=has_all_rows)
    except (Exception, KeyboardInterrupt) as error:
        reporter.note(f"The baselines are left out because of {error!r}. The run's model is complete.")
        return None


def _build_table(run: FinishedRun, reporter: Reporter, *, has_all_rows: bool) -> Baselines:
    """Return the table with its conclusion.

    A row that fails has the error as its reason, and Ctrl-C leaves out the remaining ones.
    """
    record = run.facts.record
    personal = ["personal"] if record.input.personal else []
    # Each row begins as interrupted, and stays so if Ctrl-C comes before it is measured. The block below measures the
    # rows, and the rest of the function adds the conclusion and the advice.
    by_name = dict.fromkeys(("federated", *personal, "pooled", "alone", "new_client"), INTERRUPTED)
    not_asked = Baseline(reason=f"it needs {option('baselines')}")
    if not has_all_rows:
        by_name |= dict.fromkeys(("pooled", "alone", "new_client"), not_asked)
    wanted = [name for name, row in by_name.items() if row is not not_asked]
    against_alone = None
    caveats = [*_list_caveats(run)]
    is_personal = False
    for_trees = list[Advice]()
    try:
        reporter.note(
            "The model is finished. Training baselines to compare it with; "
            f"Ctrl-C or {option('no_baselines')} skips them."
        )
        # Threads only slow down small networks.
        with (
            random_state_kept(),
            libraries_limited_to(1 if run.is_cheap else usable_cores()),
            reporter.counting("baselines") as count,
        ):
            # `side` reads the run's examples, and trains further models on them.
            side = SideRuns(run.stores, record, PROGRAMS.get(run.stores, record.task, record.program_id))
            rows = Rows(
                side,
                run.weights,
                run.own,
                run.rounds,
                has_owners=run.has_owners,
                is_pooled=run.is_pooled,
                is_thorough=run.is_asked,
                has_folds=run.folds is not None,
            )
            # This means that the run's strategy gives each client its own model, and clients have test sets. It differs
            # from `personal`, the option that adds personal models after the run.
            is_personal = rows.is_personal
            steps: dict[str, Callable[[], Baseline]] = {
                "federated": rows.measure_federated,
                "personal": rows.measure_personal,
                "pooled": rows.measure_pooled,
                "alone": rows.measure_alone,
                "new_client": rows.measure_new_client,
            }
            for done, name in enumerate(wanted, 1):
                by_name[name] = _attempt(steps[name])
                count(done, len(wanted))
            # A learner begins with few clients. If they decide nothing, both rows that use this sample are measured
            # again.
            if by_name["alone"].outcome == "unclear" and rows.enlarge_sample():
                by_name |= {name: _attempt(steps[name]) for name in (*personal, "alone")}
            if by_name["alone"].outcome == "unclear" and rows.can_test_more_clients():
                caveats.append(f"For a larger test, in which more clients train alone, give {option('baselines')}.")
            against_alone = rows.compare_personal_with_alone()
            if has_all_rows and not (record.is_protected or is_personal):
                for_trees += _try_trees(run, rows, reporter)
    except KeyboardInterrupt:
        reporter.note("The baselines were interrupted. The run's model is complete.")
    if personal:
        by_name["personal"] = PersonalBaseline(**by_name["personal"].model_dump() | {"against_alone": against_alone})
    table = Baselines.model_validate(
        {
            "metric": run.facts.spec.score,
            "clients": len(run.facts.data.clients),
            "is_personal": is_personal,
            **by_name,
        }
    )
    advice = () if record.is_protected else (*for_trees, *_advise(run, table))
    conclusion = " ".join([conclude(table), *compare_for_new_clients(table, run.folds)])
    caveats += explain_personal_score(table)
    return table.model_copy(update={"conclusion": conclusion, "advice": advice, "caveats": tuple(caveats)})


def _try_trees(run: FinishedRun, rows: Rows, reporter: Reporter) -> Iterator[Advice]:
    """Yield the advice to use trees, if the run is a network's on tables, and they are clearly better."""
    spec = run.facts.spec
    if run.facts.data.source.get("kind") == TableSource.kind and (task := name_trees_task(run.task, spec)) is not None:
        if (trees := _attempt(rows.measure_trees)).reason is not None:
            reporter.note(f"The run was not compared with boosted trees: {trees.reason}.")
        yield from advise_trees(trees, spec, task, run.options)


def _attempt(measure: Callable[[], Baseline]) -> Baseline:
    try:
        return measure()
    except Exception as error:  # the user's code and memory may fail in any way
        return Baseline(reason=f"{type(error).__name__}: {error}")


def _list_caveats(run: FinishedRun) -> Iterator[str]:
    record = run.facts.record
    if record.is_protected:
        yield NOT_COVERED
    if record.divides_test_set or record.input.target is not None:
        yield "Some of these test examples have chosen the run's round, which favours the run."
    if (metric := run.facts.spec.score) in run.facts.spec.evaluated:
        yield (
            f"On the test sets of several clients, {metric} is the mean of what the trainer's `evaluate` returns "
            "for their parts."
        )


def _advise(run: FinishedRun, table: Baselines) -> Iterator[Advice]:
    """Yield the advice with its commands. If a run would refuse one because of another option, its text says so."""
    spec = run.facts.spec
    origin = run.task.task_origin
    is_generated = spec.has_table_defaults and origin is not None and origin.kind == "clients"
    # The advice names `--model network`, which would lose a sentence encoder.
    can_regenerate = run.has_owners and is_generated and not spec.token_inputs
    given = [name for name, value in run.options.items() if value is not None]
    for text, changes in list_advice(table, run.facts.record, spec, given, can_regenerate=can_regenerate):
        # These four are left out of the check: the first three are not options of a run, and the id is taken.
        options = {
            name: value
            for name, value in {**run.options, **changes}.items()
            if name not in ("task", "model", "test_clients", "run_id")
        }
        try:
            wanted = compose(spec.task, options, metric=table.metric)
            # The call only checks. It cannot check an input that still names a strategy's file.
            if wanted.strategy_file is None:
                check_run(StoredContext(run.stores, None, is_simulated=True), wanted.input)
        except EdgetrainError as error:
            text = f"{text.removesuffix(':')}, after resolving a conflict ({error}):"
        yield Advice(text=text, options=dict(changes), command=FORMAT_COMMAND.get()(changes))
