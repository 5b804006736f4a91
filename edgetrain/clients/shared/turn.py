"""One turn of a site or a device in a round: measure the global model on the test set, and then train it.

A site's worker and a device's trainer both call `Turns.take`. A turn reads data and applies the policy's rules about
them, but sends nothing: its caller records the result, and then lets it leave.

The *owner* is whoever runs the client, and the *policy* is the owner's rules; its `shares` list what may leave besides
updates. An *order* is one piece of work. `order.terms` say what is asked for, and `model.terms` how to train. A
*trainer* is a task's own training code, and a *learner* builds a model from sums over the examples. A site's *peers*
are the other sites, with which it shares masks that cancel in a sum.

Metrics leave in two forms. A *tally* has counts and sums that add up over clients (the share `metrics`). *Own metrics*
are this client's finished figures (the share `own_metrics`). *Omissions* count the examples that the reader left out.
"""

from collections.abc import Callable
from dataclasses import replace
from functools import cache, partial
from typing import NamedTuple

import numpy as np

from edgetrain.clients.shared import rules
from edgetrain.clients.shared.client_state import StrategyStateFiles
from edgetrain.clients.shared.data import name_test_unit
from edgetrain.clients.shared.drawing import SecretOrder, check_sample, draw_training_sample
from edgetrain.clients.shared.handing_over import describe_update, parse_spec
from edgetrain.clients.shared.omissions import count_omissions
from edgetrain.clients.shared.subgroups import tally_groups
from edgetrain.clients.shared.weighted_tests import drop_weightless_tests, pool_test_weights
from edgetrain.common.array_types import Int64
from edgetrain.contracts import (
    ModelOrder,
    OwnMetrics,
    RoundTerms,
    SiteOrder,
    SiteOutput,
    SiteResult,
    StoredFile,
    Tally,
    TaskPolicy,
)
from edgetrain.contracts.omissions import Omissions
from edgetrain.datasets.one_client import ClientExamples
from edgetrain.errors import DataInvalid, ModelDiverged, StrategyInvalid, UpdateLate, UpdateRefused, WorkRefused
from edgetrain.federated.auxiliary_tensors import drop_auxiliary_tensors
from edgetrain.federated.masking.tallies import encode_tally
from edgetrain.federated.privacy.noisy_scores import (
    NO_NOISY_SCORE,
    can_measure_with_noise,
    find_noisy_score,
    has_histogram,
)
from edgetrain.federated.protocol.assignment import Assignment
from edgetrain.federated.strategies.client import ClientState
from edgetrain.federated.sums.omissions import encode_omissions
from edgetrain.migrations.protocol.masks import wants_noisy_tally
from edgetrain.models.delivery import NO_FILES, Delivery
from edgetrain.models.runtime.metrics import tallies
from edgetrain.models.runtime.metrics.lacking_examples import correct_metrics, count_wrong, find_factors
from edgetrain.models.runtime.metrics.noisy_tallies import noisy_tally_of
from edgetrain.models.runtime.metrics.score_histograms import add_noise, count_examples
from edgetrain.models.runtime.own_data import after_round, as_array
from edgetrain.models.runtime.programs import (
    Load,
    Program,
    SelfTrainingProgram,
    apply_thresholds,
    check_named,
    on_usable_cores,
)
from edgetrain.models.runtime.steps import count_for_dp_sgd
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.models.runtime.updates import Tensors, empty_update, make_update
from edgetrain.storage.base import ObjectStore
from edgetrain.storage.client_states import ClientStates


class TurnResult(NamedTuple):
    """What may leave after a turn, and the strategy's state, which stays."""

    #: The metrics, and the description of the update.
    output: SiteOutput
    #: The update's file. It is empty if the work was only to evaluate.
    update: bytes
    state: ClientState
    #: The number of examples that the update was trained on.
    trained: int = 0
    #: The number of test examples that were measured exactly. A noisy tally adds nothing to it.
    tested: int = 0


class Turns:
    """Takes a client's turns. It keeps the last program, with the features of its frozen layers, for the next one."""

    def __init__(
        self,
        store: ObjectStore,
        read: Callable[[StoredFile], bytes],
        load: Load,
        deliver: Callable[[ModelOrder], Delivery],
        *,
        constant_box: bool = False,
    ) -> None:
        """Keep what all turns of one client need. No program is loaded until an order names one.

        Args:
            store: has the strategy's state, and the secret that orders the examples.
            read: returns a file's bytes, after checking their SHA-256.
            load: loads a training program.
            deliver: returns the files that an order's trainer names.
            constant_box: whether a detector's tallies include the counts for its baseline
                (`edgetrain.models.runtime.metrics.tallies`).
        """
        self._constant_box = constant_box
        self._store = store
        self._read = read
        self._load = load
        self._deliver = deliver
        self._order = SecretOrder(store)
        # The last program, after the values that identify it (`wanted` in `program_of`).
        self._program: tuple[object, Program] | None = None
        self._delivery = NO_FILES

    def program_of(self, model: ModelOrder) -> Program:
        """Return an order's program with a thread for each usable core. It is loaded again only if it has changed."""
        terms = model.terms
        wanted = (model.program.sha256, model.spec.sha256, terms.trainer, terms.learner, terms.thresholds)
        # This is renewed even if the program is kept, which may have to restore one of its trainer's files from it.
        self._delivery = self._deliver(model)
        if self._program is None or self._program[0] != wanted:
            body = self._read(model.program)
            spec = parse_spec(self._read(model.spec))
            # Owners approve code by the terms, so this raises if the program has another trainer or learner.
            check_named(spec, terms)
            spec = apply_thresholds(spec, terms.thresholds)
            self._program = None  # so that two copies of a trainer's files are never on the disk
            # The lambda looks `_delivery` up at each call, so that it follows later orders.
            delivery = Delivery(lambda sha256: self._delivery.pieces(sha256), self._delivery.folder)
            self._program = wanted, self._load(body, spec, delivery)
        return on_usable_cores(self._program[1])

    def state_of(self, order: SiteOrder, model: ModelOrder) -> StrategyStateFiles:
        """Return the files in which the strategy keeps this client's state between the rounds of the order's run."""
        rules.check_strategy_file(model.terms, None if model.strategy is None else model.strategy.sha256)
        code = b"" if model.strategy is None else self._read(model.strategy)
        states = ClientStates(self._store, order.site, order.terms.run_id)
        # Among peers, a lost state is an error: two sums that differ only in one site's state would reveal that site.
        return StrategyStateFiles(
            states, model.terms.settings, model.last_update, code, may_begin_anew=order.peers is None
        )

    def take(
        self,
        order: SiteOrder,
        model: ModelOrder,
        base: Tensors,
        examples: ClientExamples,
        allowed: TaskPolicy,
        *,
        hides_failures: bool,
        deadline: float,
        clock: Callable[[], float],
        note: Callable[[str], None],
        metrics_noise: float | None = None,
        has_budget: bool = False,
    ) -> TurnResult:
        """Measure the global model if the order asks for metrics, and train it unless the work is only to evaluate.

        Args:
            order: the work.
            model: the order's program and training settings.
            base: the weights of the global model.
            examples: the client's training and test examples.
            allowed: the owner's rules for this task.
            hides_failures: whether a failed or refused training gives an update of zeros with noise, not an error.
                `UpdateLate` is raised even then.
            deadline: the time at which training has to stop.
            clock: returns the time that the deadline refers to.
            note: receives sentences that only the owner may read.
            metrics_noise: if given, only a score histogram is counted, with this much noise. This method
                then shares a tally without checking `allowed.shares` or `wants_metrics`, so the caller must check
                both. A site's worker does so with `rules.choose_metrics_noise`, and a device passes None.
            has_budget: whether the owner has a privacy budget. The numbers of omitted examples are then not sent.

        Raises:
            WorkRefused: there are too few examples for the policy.
            UpdateRefused, StrategyInvalid, DataInvalid: training has failed or is late, or its update is not valid.
        """
        program = self.program_of(model)
        state_files = self.state_of(order, model)
        state = state_files.read(note)
        # First, measure the model as it has arrived: exactly, or with noise.
        result = SiteResult()
        tested = 0
        examples = drop_weightless_tests(examples)
        if order.terms.wants_metrics and {"metrics", "own_metrics"} & set(allowed.shares):
            # The client's own weights; None unless the run is personalised.
            personal = state_files.own_model(program.spec, base, state) if "own_metrics" in allowed.shares else None
            shares_omissions = model.wants_omissions and not has_budget and not wants_noisy_tally(order.terms)
            omissions = count_omissions(examples, model.terms, allowed) if shares_omissions else None
            model_weights = drop_auxiliary_tensors(base)
            by_group = partial(tally_groups, self._store, program, model_weights, order.terms, allowed, note)
            try:
                result, tested = _measure_exactly(
                    program,
                    base,
                    personal,
                    examples,
                    omissions,
                    order,
                    allowed,
                    note,
                    by_group,
                    constant_box=self._constant_box,
                )
            except ModelDiverged as error:
                note(f"No metrics are shared: {error}")
        # `wants_noisy_tally` means that some sites add noise, and so count only a score histogram. All tallies in
        # one masked sum need the same layout, so this client does the same.
        # This never replaces the owner's noise with 0. There is an exact tally only if the policy shares `metrics`, and
        # a `metrics_noise` only if it shares `noisy_metrics`. `SitePolicy` refuses a task that has both.
        if wants_noisy_tally(order.terms) and result.tally is not None:
            metrics_noise = 0.0  # the exact tally is replaced by that histogram
        if metrics_noise is not None:
            result = result.model_copy(
                update={"tally": _measure_with_noise(program, base, examples, order, metrics_noise, note)}
            )
        if order.terms.work == "evaluate":
            return TurnResult(SiteOutput(result=result), b"", state, tested=tested)
        # Then choose the examples, check that they are enough for the policy, and train. `persons` says whose each
        # example is, if one person may have several. `choices` are what the client decides in place of the round's
        # defaults: the update's weight, the random generator and the batches.
        x, y, persons, choices = draw_training_sample(
            model.terms, examples, allowed, program.spec, lambda: self._order.draws(model)
        )
        assignment = Assignment(
            model.terms,
            order.site,
            model.weights_sha256,
            # In a private run, a constant is reported in place of the number of examples.
            hides_examples=model.terms.privacy is not None,
            peers=order.peers,
        )
        try:
            check_sample(x, len(examples.x))
            if program.spec.counts_own_data:
                # Only the trainer's result says how many examples there are, so they are checked after training.
                choices = replace(choices, accepted=partial(_accept_example_count, allowed, model.terms, note))
            elif model.terms.learner is not None:
                rules.check_summed_examples(allowed, len(x), persons)
            else:
                settings = choices.changed(model.terms.settings)
                rules.check_examples(allowed, settings, count_for_dp_sgd(settings, len(x)), persons)
            update = make_update(
                program,
                base,
                x,
                y,
                assignment,
                deadline=deadline,
                state=state,
                code=state_files.code,
                clock=clock,
                choices=choices,
                note=note,
            )
        except (UpdateRefused, StrategyInvalid, WorkRefused, DataInvalid) as error:
            # A single example can cause `DataInvalid`, by an id that an embedding lacks. `UpdateLate` is a kind of
            # `UpdateRefused`, and is not hidden, because no update can arrive in time any more.
            if not hides_failures or isinstance(error, UpdateLate):
                raise
            # Sending nothing would tell the operator, without noise, that these examples cause the error.
            update = empty_update(program.spec, assignment, state)
            note(f"The update is zeros with noise, because the training failed: {error}")
        state_files.keep(model.terms.round, update)
        sent = describe_update(update.body, assignment.get_reported_examples(update.num_examples))
        if "loss" in allowed.shares:
            sent = sent.model_copy(update={"loss": update.loss, "train_metrics": update.train_metrics})
        # The number of examples was fixed when they were drawn, unless a trainer counts its own data. Then only the
        # update has it. After a hidden failure, `update.num_examples` is 0, while `choices.examples` stays as it was.
        trained = update.num_examples if program.spec.counts_own_data else choices.examples
        return TurnResult(SiteOutput(result=result, update=sent), update.body, update.state, trained, tested)


def _accept_example_count(allowed: TaskPolicy, terms: RoundTerms, note: Callable[[str], None], examples: int) -> int:
    """Return the number of examples by which an update is weighted, given the number that its trainer reports.

    Raises:
        WorkRefused: they are too few for the policy.
    """
    rules.check_examples(allowed, terms.settings, examples)
    if examples > terms.max_examples:
        note(
            f"The update of {examples:,} examples is weighted as one of {terms.max_examples:,}, "
            "the most that the run accepts (--max-device-examples)"
        )
    return min(examples, terms.max_examples)


def _measure_with_noise(
    program: Program,
    base: Tensors,
    examples: ClientExamples,
    order: SiteOrder,
    noise: float,
    note: Callable[[str], None],
) -> Tally | None:
    """Return a noisy score histogram, with the tally that follows from it.

    It is sent however few the examples are, because holding it back would reveal that there are few.
    """
    is_wanted = order.wants_histogram
    if isinstance(program, SelfTrainingProgram) or find_noisy_score(program.spec) is None:
        note(f"No metrics are shared: {NO_NOISY_SCORE}")
        return None
    if not can_measure_with_noise(program.spec, wants_histogram=is_wanted):
        note("No metrics are shared: this task's score needs a histogram, for which the operator has not asked")
        return None
    histogram = add_noise(_count_histogram(program, base, examples), noise)
    counts = noisy_tally_of(program.spec, histogram)
    return encode_tally(counts, order.terms, order.site, order.peers, histogram=histogram if is_wanted else None)


def _count_histogram(program: TrainingProgram, base: Tensors, examples: ClientExamples) -> Int64:
    """Return the exact score histogram over one test example of each person."""
    # The first row of each person.
    rows = slice(None) if examples.test_persons is None else np.unique(examples.test_persons, return_index=True)[1]
    labels = examples.test_y[program.spec.y[0].name][rows]
    return count_examples(program, drop_auxiliary_tensors(base), as_array(examples.test_x)[rows], labels)


def _measure_exactly(
    program: Program,
    base: Tensors,
    personal: Tensors | None,
    examples: ClientExamples,
    omissions: Omissions | None,
    order: SiteOrder,
    allowed: TaskPolicy,
    note: Callable[[str], None],
    by_group: Callable[[ClientExamples], Int64],
    *,
    constant_box: bool,
) -> tuple[SiteResult, int]:
    """Measure the global model on the test set, and in a personalised run also the client's own model.

    `by_group` returns the tallies of the test set's groups, if the order has any.

    Returns:
        What the policy lets the client share, and the number of test examples. Both are empty if the test set has fewer
        people than `min_group`.
    """
    examples = pool_test_weights(examples, allowed.min_group)
    # A round that trains starts from the model of the round before, and that is the one measured. `after_round` only
    # attaches this number to data that a trainer has read itself; arrays stay as they are.
    x = after_round(examples.test_x, order.terms.round - (order.terms.work == "train"))
    # The measurement is put off until the test set is known to be large enough. A trainer that counts its own data has
    # to measure first, and the cache keeps it from doing so twice.
    measure = cache(
        lambda: tallies.tally_of(
            program,
            drop_auxiliary_tensors(base),
            x,
            examples.test_y,
            constant_box=constant_box,
            min_group=allowed.min_group,
        )
    )
    count = len(x)
    people = examples.test_group
    if program.spec.counts_own_data:
        count = people = tallies.examples_of(measure())
    if people < allowed.min_group:
        counted = f"{people} {name_test_unit(allowed.read, examples)}"
        note(f"No metrics are shared: the test set has {counted}, and min_group is {allowed.min_group}")
        return SiteResult(), 0
    tally = measure()
    metrics = tallies.metrics_of(program.spec, tally, only_defined=True, constant_box=constant_box)
    # Test examples of classes that the task lacks were left out, but count as wrong answers. `factors` scale each
    # metric from the measured examples to all of them.
    wrong = count_wrong(program.spec, omissions)
    factors = find_factors(program.spec, tallies.assess_tally(program.spec, tally), omissions) if wrong else {}
    own_metrics = {"examples": count + wrong, "metrics": correct_metrics(metrics, factors)}
    if personal is not None:
        personal_tally = tallies.tally_of(program, personal, x, examples.test_y)
        own_metrics["personal"] = correct_metrics(
            tallies.metrics_of(program.spec, personal_tally, only_defined=True), factors
        )
    omitted = None if omissions is None else encode_omissions(omissions)
    shared_tally = None
    if "metrics" in allowed.shares:
        counts, supplement = tallies.split_supplement(program.spec, tally, constant_box=constant_box)
        counts = np.concatenate([counts, by_group(examples)])
        is_wanted = order.model is not None and order.model.wants_supplement
        histogram = None
        # With `wants_noisy_tally`, the caller replaces this tally.
        is_counted = order.wants_histogram and not wants_noisy_tally(order.terms) and has_histogram(program.spec)
        if is_counted and not isinstance(program, SelfTrainingProgram):
            histogram = _count_histogram(program, base, examples)
        shared_tally = encode_tally(
            counts, order.terms, order.site, order.peers, omitted, supplement if is_wanted else None, histogram
        )
    result = SiteResult(
        tally=shared_tally,
        own=OwnMetrics.model_validate(own_metrics) if "own_metrics" in allowed.shares else None,
    )
    return result, count
