"""One turn of a site or a device: evaluate the model that it gets, and train it.

A turn reads data, and sends nothing.
"""

from collections.abc import Callable
from dataclasses import replace
from functools import cache, partial
from typing import NamedTuple

import numpy as np

from edgetrain.clients.shared import rules
from edgetrain.clients.shared.client_state import StrategyStateFiles
from edgetrain.clients.shared.drawing import SecretOrder, check_sample, draw_training_sample
from edgetrain.clients.shared.handing_over import describe_update, parse_spec
from edgetrain.clients.shared.omissions import count_omissions
from edgetrain.common.delivery import NO_FILES, Delivery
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
from edgetrain.errors import ModelDiverged, StrategyInvalid, UpdateLate, UpdateRefused, WorkRefused
from edgetrain.federated.auxiliary_tensors import drop_auxiliary_tensors
from edgetrain.federated.masking.tallies import encode_tally
from edgetrain.federated.privacy.site_budgets import find_noisy_metric
from edgetrain.federated.protocol.assignment import Assignment
from edgetrain.federated.strategies.client import ClientState
from edgetrain.federated.sums.omissions import encode_omissions
from edgetrain.models.runtime.metrics import tallies
from edgetrain.models.runtime.metrics.lacking_examples import correct_metrics, count_wrong, find_factors
from edgetrain.models.runtime.metrics.noisy_tallies import noisy_tally_of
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
from edgetrain.models.runtime.updates import Tensors, empty_update, make_update
from edgetrain.storage.base import ObjectStore
from edgetrain.storage.client_states import ClientStates


class TurnResult(NamedTuple):
    """What may leave after a turn, and the strategy's state, which stays."""

    output: SiteOutput
    update: bytes
    state: ClientState
    #: The examples that the update was trained on.
    trained: int = 0
    #: The examples whose metrics leave.
    tested: int = 0


class Turns:
    """Keeps the last program with its frozen features for the next turn. `read` returns a file's verified bytes.

    `deliver` returns the files that an order's trainer names.
    With `constant_box`, a detector's tallies have the counts for its baseline
    (`edgetrain.models.runtime.metrics.tallies`).
    """

    def __init__(
        self,
        store: ObjectStore,
        read: Callable[[StoredFile], bytes],
        load: Load,
        deliver: Callable[[ModelOrder], Delivery],
        *,
        constant_box: bool = False,
    ) -> None:
        self._constant_box = constant_box
        self._store = store
        self._read = read
        self._load = load
        self._deliver = deliver
        self._order = SecretOrder(store)
        self._program: tuple[object, Program] | None = None
        self._delivery = NO_FILES

    def program_of(self, model: ModelOrder) -> Program:
        """Return an order's program with a thread for each usable core. It is loaded again only if it has changed."""
        terms = model.terms
        wanted = (model.program.sha256, model.spec.sha256, terms.trainer, terms.learner, terms.thresholds)
        self._delivery = self._deliver(model)  # a kept program restores a file from the newest copy
        if self._program is None or self._program[0] != wanted:
            body = self._read(model.program)
            spec = parse_spec(self._read(model.spec))
            check_named(spec, terms)
            spec = apply_thresholds(spec, terms.thresholds)
            self._program = None  # so that two copies of a trainer's files are never on the disk
            delivery = Delivery(lambda sha256: self._delivery.pieces(sha256), self._delivery.folder)
            self._program = wanted, self._load(body, spec, delivery)
        return on_usable_cores(self._program[1])

    def state_of(self, order: SiteOrder, model: ModelOrder) -> StrategyStateFiles:
        """Return the client's state for an order."""
        rules.check_strategy_file(model.terms, None if model.strategy is None else model.strategy.sha256)
        code = b"" if model.strategy is None else self._read(model.strategy)
        states = ClientStates(self._store, order.site, order.terms.run_id)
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
        """Do an order's work with the global model `base`.

        With `hides_failures`, a failed or refused training gives zeros with noise.

        With `metrics_noise`, the model's right and wrong answers are counted with this noise.
        An owner that `has_budget` for its privacy does not tell what it has left out.

        Raises:
            WorkRefused: there are too few examples for the policy.
            UpdateRefused, StrategyInvalid, DataInvalid: see `make_update`.
        """
        program = self.program_of(model)
        own = self.state_of(order, model)
        state = own.read(note)
        result = SiteResult()
        tested = 0
        if order.terms.wants_metrics and {"metrics", "own_metrics"} & set(allowed.shares):
            personal = own.own_model(program.spec, base, state) if "own_metrics" in allowed.shares else None
            is_told = model.wants_omissions and not has_budget and not order.terms.wants_noisy_tally
            omissions = count_omissions(examples, model.terms, allowed) if is_told else None
            try:
                result, tested = _measure_exactly(
                    program, base, personal, examples, omissions, order, allowed, note, constant_box=self._constant_box
                )
            except ModelDiverged as error:
                note(f"No metrics are shared: {error}")
        if order.terms.wants_noisy_tally and result.tally is not None:
            metrics_noise = 0.0  # the exact tally is replaced by its right and wrong answers
        if metrics_noise is not None:
            result = result.model_copy(
                update={"tally": _measure_with_noise(program, base, examples, order, metrics_noise, note)}
            )
        if order.terms.work == "evaluate":
            return TurnResult(SiteOutput(result=result), b"", state, tested=tested)
        x, y, persons, choices = draw_training_sample(
            model.terms, examples, allowed, program.spec, lambda: self._order.draws(model)
        )
        assignment = Assignment(
            model.terms,
            order.site,
            model.weights_sha256,
            hides_examples=model.terms.privacy is not None,
            peers=order.peers,
        )
        try:
            check_sample(x, len(examples.x))
            if program.spec.counts_own_data:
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
                code=own.code,
                clock=clock,
                choices=choices,
                note=note,
            )
        except (UpdateRefused, StrategyInvalid, WorkRefused) as error:
            if not hides_failures or isinstance(error, UpdateLate):
                raise
            # Sending nothing would tell the operator, without noise, that these examples cause the error.
            update = empty_update(program.spec, assignment, state)
            note(f"The update is zeros with noise, because the training failed: {error}")
        own.keep(model.terms.round, update)
        sent = describe_update(update.body, assignment.get_reported_examples(update.num_examples))
        if "loss" in allowed.shares:
            sent = sent.model_copy(update={"loss": update.loss, "train_metrics": update.train_metrics})
        trained = update.num_examples if program.spec.counts_own_data else choices.examples
        return TurnResult(SiteOutput(result=result, update=sent), update.body, update.state, trained, tested)


def _accept_example_count(allowed: TaskPolicy, terms: RoundTerms, note: Callable[[str], None], examples: int) -> int:
    """Return how many examples an update counts for, after a trainer has counted so many.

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
    """Return the tally with noise of one test example of each person.

    It is sent however few they are, or that would show.
    """
    if isinstance(program, SelfTrainingProgram) or find_noisy_metric(program.spec) is None:
        note(
            "No metrics are shared: noisy_metrics are for tasks that measure the accuracy of one class for each example"
        )
        return None
    rows = slice(None) if examples.test_persons is None else np.unique(examples.test_persons, return_index=True)[1]
    x = as_array(examples.test_x)[rows]
    labels = examples.test_y[program.spec.y[0].name][rows]
    return encode_tally(
        noisy_tally_of(program, drop_auxiliary_tensors(base), x, labels, noise), order.terms, order.site, order.peers
    )


def _measure_exactly(
    program: Program,
    base: Tensors,
    personal: Tensors | None,
    examples: ClientExamples,
    omissions: Omissions | None,
    order: SiteOrder,
    allowed: TaskPolicy,
    note: Callable[[str], None],
    *,
    constant_box: bool,
) -> tuple[SiteResult, int]:
    """Return what the client shares about a global model on its test set, and about its own in a personalised run;
    and the set's size.
    """
    x = after_round(examples.test_x, order.terms.round - (order.terms.work == "train"))
    measure = cache(
        lambda: tallies.tally_of(program, drop_auxiliary_tensors(base), x, examples.test_y, constant_box=constant_box)
    )
    count = len(x)
    people = examples.test_people
    if program.spec.counts_own_data:
        count = people = tallies.examples_of(measure())
    if people < allowed.min_group:
        counted = f"{people} {allowed.read.name_counted(are_grouped=examples.persons is not None)}"
        note(f"No metrics are shared: the test set has {counted}, and min_group is {allowed.min_group}")
        return SiteResult(), 0
    tally = measure()
    metrics = tallies.metrics_of(program.spec, tally, only_defined=True, constant_box=constant_box)
    wrong = count_wrong(program.spec, omissions)
    factors = find_factors(program.spec, tallies.assess_tally(program.spec, tally), omissions) if wrong else {}
    own = {"examples": count + wrong, "metrics": correct_metrics(metrics, factors)}
    if personal is not None:
        of_own = tallies.tally_of(program, personal, x, examples.test_y)
        own["personal"] = correct_metrics(tallies.metrics_of(program.spec, of_own, only_defined=True), factors)
    further = None if omissions is None else encode_omissions(omissions)
    result = SiteResult(
        tally=encode_tally(tally, order.terms, order.site, order.peers, further)
        if "metrics" in allowed.shares
        else None,
        own=OwnMetrics.model_validate(own) if "own_metrics" in allowed.shares else None,
    )
    return result, count
