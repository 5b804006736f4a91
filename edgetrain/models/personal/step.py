"""Make a client's personal model: the *local step* after a run. Simulations, functions, sites and devices call this.

1. Repeated examples are dropped (`copies.py`).
2. Classes on which the client cannot test a model are protected (`protection.py`).
3. Candidates are trained: the shared model, continued on the client's examples, and perhaps a model that is trained
   only on these (`training.py`).
4. They are compared on examples from sources that none has trained on (`contest.py`). The client keeps the shared model
   unless another is clearly better, and no worse by the task's score (`veto.py`).

The step needs only the shared model and this client's examples, and is deterministic.

The *shared* model is the run's result. `Entrants` are the candidates that are trained on one set of examples, each when
it is first needed. A `Trial` pairs them with examples to test them on, and a `Contest` decides between the candidates
from its trials. A `Fold` is some of the tested examples, with the weights that would have been chosen without them. The
folds serve to measure the result without bias. *Features* are the output of a network's frozen layers.
"""

import time
from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import partial
from typing import Final

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Array
from edgetrain.contracts import ClientSettings
from edgetrain.contracts.personal_choice import KeptReason, find_personal_obstacle
from edgetrain.errors import UsageError
from edgetrain.federated.auxiliary_tensors import Tensors, drop_auxiliary_tensors
from edgetrain.models.personal.choosing import MIN_CROSS_VALIDATED_GAIN, is_clear_gain
from edgetrain.models.personal.contest import Contest, Decision, Entrants, Trial
from edgetrain.models.personal.copies import drop_copies
from edgetrain.models.personal.examples import Examples
from edgetrain.models.personal.folds import deal_folds, split_examples
from edgetrain.models.personal.protection import protect_classes
from edgetrain.models.personal.result import Fold, PersonalModel
from edgetrain.models.personal.training import LocalTrainer, OutOfTime
from edgetrain.models.personal.veto import pair_scores
from edgetrain.models.runtime.own_data import Inputs, as_array
from edgetrain.models.runtime.programs import Program
from edgetrain.models.runtime.training_program import TrainingProgram

#: With fewer examples to train on, or to judge by, a client keeps the shared model.
MIN_TRAINING_EXAMPLES: Final = limits.MIN_GROUP
MIN_JUDGING_EXAMPLES: Final = 5
#: With fewer held-out sources, a cross-validation on the training examples chooses.
MIN_JUDGING_SOURCES: Final = 3


class _TooFewExamples(Exception):
    """Too few examples have a weight, or can be tested."""


def make_personal_model(
    program: Program,
    shared: Tensors,
    training: tuple[Inputs, Mapping[str, Array]],
    held_out: tuple[Inputs, Mapping[str, Array]] | None = None,
    *,
    has_taken_part: bool = True,
    first: Tensors | None = None,
    alone: Tensors | None = None,
    settings: ClientSettings | None = None,
    seed: int = 0,
    client: str = "",
    until: float | None = None,
    clock: Callable[[], float] = time.time,
) -> PersonalModel:
    """Return the best of the shared model, that model continued on the client's examples, and one trained alone.

    Args:
        program: the task's program.
        shared: the weights of the run's model.
        training: the client's training examples, and their labels by name, with any weights and `sources`. Copies of
            an example count once.
        held_out: its examples on which nothing trains.
        has_taken_part: whether the shared model was trained on this client. If so, the `held_out` examples choose,
            unless they have too few sources. Otherwise a cross-validation on the training examples does.
        first: a network's initial weights. Without them, no network is trained alone.
        alone: a model that was already trained alone on the same examples, which saves that training.
        settings: how a network trains; by default its task's settings.
        seed: seeds the training.
        client: the client's name, which seeds the training together with `seed`.
        until: a time of `clock`. If it passes before the continued models are finished, the client keeps the shared
            one.
        clock: returns the current time.

    Raises:
        UsageError: the task cannot have personal models.
        DataInvalid: the examples or the weights do not match the program.
    """
    spec = program.spec
    if (obstacle := find_personal_obstacle(spec)) is not None:
        raise UsageError(obstacle)
    assert isinstance(program, TrainingProgram), "only a trainer has another kind"  # noqa: S101
    shared = drop_auxiliary_tensors(shared)
    all_training = Examples(as_array(training[0]), training[1])
    # `tested` are the examples on which the result is measured. `slice(0)` selects none, and keeps the shapes.
    tested = all_training.select(slice(0)) if held_out is None else Examples(as_array(held_out[0]), held_out[1])
    for part in (all_training, tested):
        if part.size:
            program.weigh_labels(*part)  # called only to raise `DataInvalid` for invalid examples
    # Whole sources may leave a client with few held-out examples or none, however many it has.
    has_sources = all_training.sources is not None and all_training.count_sources() < all_training.size
    parts = [all_training, tested]
    if not _has_several_sources(*parts):
        parts = [part.drop_sources() for part in parts]
    distinct_training, distinct_held_out, places = drop_copies(spec, *parts)
    copies = all_training.size + tested.size - distinct_training.size - distinct_held_out.size
    # The shared model has seen none of this client's examples, so its training examples can test it, too.
    if not has_taken_part:
        tested = distinct_held_out if distinct_held_out.size else distinct_training

    def keep_shared(reason: KeptReason, scarce: tuple[str, ...] = ()) -> PersonalModel:
        """Return the shared model as the result, with all tested examples in one fold."""
        whole = Fold(np.arange(tested.size), shared)
        return PersonalModel(shared, "shared", reason, alone, copies, program, tested, (whole,), scarce)

    lacks_sources = has_sources and distinct_held_out.count_sources() < MIN_JUDGING_SOURCES
    is_judged_by_held_out = has_taken_part and not lacks_sources
    if is_judged_by_held_out and not distinct_held_out.size:
        return keep_shared("no_held_out_examples")
    if distinct_training.size < MIN_TRAINING_EXAMPLES or (
        is_judged_by_held_out and distinct_held_out.size < MIN_JUDGING_EXAMPLES
    ):
        return keep_shared("too_few_examples")
    # The frozen layers' output is computed once for all candidates, if a solved layer needs it or if it is smaller than
    # the examples. A *solved* layer is a last layer that a learner computes from sums. `seen` describes that output.
    uses_features = spec.features is not None and (spec.is_solved or spec.seen.size < spec.x.size)
    head = program.skip_frozen_layers() if uses_features else program
    own = _compute_features(program, distinct_training) if uses_features else distinct_training
    judging = own
    if is_judged_by_held_out:
        judging = _compute_features(program, distinct_held_out) if uses_features else distinct_held_out
    protection = protect_classes(head, shared, own, judging)
    scarce = () if protection is None else protection.names
    if protection is not None and not protection.projections:
        return keep_shared("scarce_classes", scarce)
    trainer = LocalTrainer(head, shared, first, settings or spec.client, seed, client, until, clock, protection)
    entrants = Entrants(trainer, own, alone)
    try:
        decision, folds = _judge_by_held_out(entrants, judging) if is_judged_by_held_out else _cross_validate(entrants)
        choice, weights = entrants.build(decision)
    except OutOfTime:
        return keep_shared("out_of_time")
    except _TooFewExamples:
        return keep_shared("too_few_examples")
    # The held-out examples had no part in the choice, so all of them can measure the chosen model, as one fold.
    # Examples on which the shared model has trained measure nothing, even if there are no others.
    if not is_judged_by_held_out and (distinct_held_out.size or has_taken_part):
        folds = [Fold(np.arange(distinct_held_out.size), weights)]
    if has_taken_part:
        folds = _add_copies(folds, places, shared)
    made = PersonalModel(weights, choice, None, entrants.alone, copies, program, tested, tuple(folds), scarce)
    if choice == "shared":
        return replace(made, reason="worse_score" if decision.is_vetoed else "no_clear_gain")
    scores = pair_scores(spec, made.measure(), made.measure(instead=shared))
    # The reported figure can differ from the one that has chosen, and must not call the model worse either. The folds
    # stay: reporting the better of two figures would flatter.
    if scores is not None and scores.is_worse:
        return replace(made, weights=shared, choice="shared", reason="worse_score")
    return replace(made, scores=scores)


def _has_several_sources(training: Examples, held_out: Examples) -> bool:
    """Return whether a client's examples have to be divided by source.

    A client that is one source, such as one person, gets a model for that person. So its examples may test each other.
    """
    if training.sources is None:
        return False
    keys = training.sources if held_out.sources is None else np.concatenate([training.sources, held_out.sources])
    return 1 < len(np.unique(keys)) < len(keys)


def _compute_features(program: TrainingProgram, examples: Examples) -> Examples:
    """Return the examples with the output of the frozen layers as their inputs."""
    features = program.features_of(examples.x)(np.arange(examples.size))
    return Examples(features.astype(np.float32, copy=False), examples.y)


def _judge_by_held_out(entrants: Entrants, held: Examples) -> tuple[Decision, list[Fold]]:
    """Return the winner on the held-out examples, and for each fold of them the winner on the others."""
    # There is no continued model if too few training examples have a weight.
    if entrants.continued is None:
        raise _TooFewExamples
    # A gain is in standard errors. If the held-out examples leave it open, `difference`, the gain that the training
    # examples show, helps to decide.
    is_clear = partial(is_clear_gain, measure_difference=lambda: entrants.difference)
    contest = Contest(entrants.trainer, [Trial(entrants, held)], entrants.examples, is_clear)
    # `fold` has each example's fold number. A winner would look too good on the examples that chose it, so each fold is
    # measured with the model that the other folds choose.
    fold = deal_folds(entrants.trainer.program.spec, held)
    folds = [Fold(np.flatnonzero(fold == at), entrants.build(contest.decide(fold != at))[1]) for at in np.unique(fold)]
    return contest.decide(slice(None)), folds


def _add_copies(folds: list[Fold], places: Array, shared: Tensors) -> list[Fold]:
    """Return the folds for all given held-out examples, on which other models are measured, too.

    `places` has each given example's row among the distinct held-out ones, or -1 if it copies a training example.

    A copy is in the fold of its original. The shared model answers copies of training examples, so they show no gain.
    """
    with_copies = [Fold(np.flatnonzero(np.isin(places, rows)), weights) for rows, weights in folds]
    if (places < 0).any():
        with_copies.append(Fold(np.flatnonzero(places < 0), shared))
    return with_copies


def _cross_validate(entrants: Entrants) -> tuple[Decision, list[Fold]]:
    """Return the winner of a cross-validation, and for each fold its model of the kind that wins on the others."""
    trainer = entrants.trainer
    examples = entrants.examples
    trials = list[Trial]()
    tested = list[Array]()
    for split in split_examples(trainer.program.spec, examples):
        others = Entrants(trainer, examples.select(split.trained))
        if others.continued is not None:
            trials.append(Trial(others, examples.select(split.tested)))
            tested.append(split.tested)
    if sum(map(len, tested)) < MIN_JUDGING_EXAMPLES:
        raise _TooFewExamples
    contest = Contest(trainer, trials, examples, lambda gain: gain > MIN_CROSS_VALIDATED_GAIN)
    # The contest numbers the tested examples trial by trial. `fold` has the trial of each.
    fold = np.arange(len(trials)).repeat([len(rows) for rows in tested])
    folds = [Fold(tested[at], one.entrants.build(contest.decide(fold != at))[1]) for at, one in enumerate(trials)]
    return contest.decide(slice(None)), folds
