"""Compare a client's candidate models on examples that none of them has trained on, and build the winner.

Three kinds of model compete: the *shared* one, the shared one *continued* on the client's examples, and one that is
trained *alone* on them. Training alone takes longest, so it happens only if that model has a chance to win.

`step.py` calls this to make a client's personal model. It creates the `Entrants` for a set of training examples, pairs
them with other examples in one or more `Trial`s, lets a `Contest` decide, and passes the `Decision` to `build`.

The shared model is the run's result. Continuing it gives a few models, and the *candidates* are weighted means of
these, of which the first is the shared model itself. *Shares* are the proportions of such a mean. A *gain* is by how
many standard errors one model's summed loss is lower than another's, as `Judge` computes it. `costs` weigh the loss of
each class. `trainer` is a `LocalTrainer`, which trains these models, and not a task's own trainer.
"""

import math
from collections.abc import Callable, Sequence
from functools import cached_property
from typing import NamedTuple

import numpy as np

from edgetrain.common.array_types import Array, Float64
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.personal_choice import Choice
from edgetrain.federated.auxiliary_tensors import Tensors
from edgetrain.inputs.declarations import find_encoding_settings
from edgetrain.models.personal.candidates import Candidates
from edgetrain.models.personal.choosing import MAX_LOSS_ALONE, MIN_GAIN, Judge
from edgetrain.models.personal.examples import Examples
from edgetrain.models.personal.folds import split_examples
from edgetrain.models.personal.losses import find_min_spread, measure_candidates, measure_models, weigh_classes
from edgetrain.models.personal.ridge import MAX_SAMPLE
from edgetrain.models.personal.training import FURTHER_ROUNDS, LocalTrainer
from edgetrain.models.personal.veto import is_vetoed


class Decision(NamedTuple):
    """The kind of model that has won.

    `shares` are the proportions of the best continued model. They are set whenever that clearly beats the shared one,
    also if the choice is "alone", so that `Entrants.build` can fall back on it. `is_vetoed` means that the shared
    model stays although another has a clearly lower loss.
    """

    choice: Choice
    shares: Float64 | None = None
    is_vetoed: bool = False


class Entrants:
    """The competing models that are trained on one set of examples. Each is trained when it is first needed.

    `alone` is the model that was trained alone, if the caller has one already.
    """

    def __init__(self, trainer: LocalTrainer, examples: Examples, alone: Tensors | None = None) -> None:
        self.trainer = trainer
        self.examples = examples
        self.alone = alone
        self._has_tried_alone = alone is not None

    @cached_property
    def continued(self) -> Candidates | None:
        """The continued models, or None if too few examples have a weight."""
        return self.trainer.continue_shared(self.examples)

    @cached_property
    def difference(self) -> float:
        """The gain from continuing that the training examples show, in standard errors.

        `step.py` asks for it if the held-out examples leave open whether the gain is clear.

        The shared model is continued on some of them, and is then compared with its original on the others.
        """
        # Models that were refitted, and not trained by gradient steps, bring this figure with them.
        if self.continued is not None and self.continued.difference is not None:
            return self.continued.difference
        program = self.trainer.program
        if not (splits := split_examples(program.spec, self.examples)):
            return 0.0
        # Each split of a cross-validation has rows to train on and rows to test. One is enough here, with at most
        # `MAX_SAMPLE` of its tested rows, and with only the first stage of further training.
        trained, tested = splits[-1]
        sample = self.examples.select(tested[:: math.ceil(len(tested) / MAX_SAMPLE)])
        probe = self.trainer.continue_network(self.examples.select(trained), FURTHER_ROUNDS[:1])
        costs = weigh_classes(program.spec, self.examples)
        losses = measure_candidates(program, probe, sample, costs)
        # Row 0 is the shared model, which is compared with the best candidate.
        return _make_judge(program.spec, costs, [sample]).measure_gain(losses[losses.sum(1).argmin()], losses[0])

    def train_alone(self) -> Tensors | None:
        """Return the model that is trained alone; None if it diverges or misses the deadline. It is tried only once."""
        if not self._has_tried_alone:
            self.alone = self.trainer.train_alone(self.examples)
            self._has_tried_alone = True
        return self.alone

    def build(self, decision: Decision) -> tuple[Choice, Tensors]:
        """Return the winner's kind and weights, or those of the next best if the winner cannot be trained."""
        if decision.choice == "alone" and (alone := self.train_alone()) is not None:
            return "alone", alone
        if decision.shares is None or self.continued is None:
            return "shared", self.trainer.shared
        return "continued", self.continued.mix(decision.shares)


class Trial(NamedTuple):
    """Models, and examples on which they have not trained."""

    entrants: Entrants
    tested: Examples


class Contest:
    """Holds each candidate's loss on every tested example, and picks the winner on any subset of these examples."""

    def __init__(
        self, trainer: LocalTrainer, trials: Sequence[Trial], training: Examples, is_clear: Callable[[float], bool]
    ) -> None:
        """Measure the continued models.

        Args:
            trainer: trains the client's models.
            trials: the models with their test examples. These examples are numbered consecutively, trial after trial.
                Every trial must have continued models.
            training: all the client's training examples.
            is_clear: decides whether a gain in standard errors is clear.
        """
        self._is_clear = is_clear
        self._trainer = trainer
        self._trials = trials
        self._examples = training.size
        spec = trainer.program.spec
        self._costs = weigh_classes(spec, training)
        self._judge = _make_judge(spec, self._costs, [one.tested for one in trials])
        candidates_and_tests = [
            (candidates, one.tested) for one in trials if (candidates := one.entrants.continued) is not None
        ]
        # [candidates, tested examples of all trials]
        self._losses = np.hstack(
            [measure_candidates(trainer.program, *one, self._costs) for one in candidates_and_tests]
        )
        # [candidates, models]: each candidate's shares. They are the same in all trials.
        self._shares = candidates_and_tests[0][0].shares

    def decide(self, rows: Array | slice) -> Decision:
        """Return the winner on the tested examples with these numbers: the best model that `veto.py` lets pass."""
        best = self._compare_losses(rows)
        if best.choice == "shared" or self._passes(best, rows):
            return best
        if best.choice == "alone" and best.shares is not None:
            second = Decision("continued", best.shares)
            if self._passes(second, rows):
                return second
        return Decision("shared", is_vetoed=True)

    def _passes(self, decision: Decision, rows: Array | slice) -> bool:
        """Return whether the trials' models of this decision escape a veto on these tested examples."""
        is_judging = np.zeros(self._losses.shape[1], np.bool_)
        is_judging[rows] = True
        by_trial = np.split(is_judging, np.cumsum([one.tested.size for one in self._trials])[:-1])
        tests = [
            (entrants.build(decision)[1], tested.select(chosen))
            for (entrants, tested), chosen in zip(self._trials, by_trial, strict=True)
            if chosen.any()
        ]
        return not is_vetoed(self._trainer.program, self._trainer.shared, tests)

    def _compare_losses(self, rows: Array | slice) -> Decision:
        """Return the model with the best losses on these tested examples.

        The continued model has to beat the shared one clearly. The model that is trained alone is then compared with
        the better of the two, if it has a chance.
        """
        losses = self._losses[:, rows]
        if not losses.size:
            return Decision("shared")
        judge = self._judge.select(rows)
        # Row 0 is the shared model.
        gain = judge.measure_gain(losses[losses.sum(1).argmin()], losses[0])
        if not self._is_clear(gain):
            # Continuing gains nothing, but a model that is cheap to train alone may still beat the shared one.
            alone = self._losses_alone if self._trainer.always_trains_alone else None
            wins = alone is not None and self._is_clear(judge.measure_gain(alone[rows], losses[0]))
            return Decision("alone" if wins else "shared")
        weights = judge.weigh_candidates(losses)
        # The winner is the weighted mean of the candidates, as shares of the models from which they are mixed.
        shares = weights @ self._shares
        best = losses[weights.argmax()]
        # If continuing removes much of the shared model's loss, this client is unlike the others.
        is_unlike = self._trainer.is_unlike_others(best.sum() / losses[0].sum())
        may_win = self._trainer.may_be_better_alone(shares, self._examples, is_unlike=is_unlike)
        alone = self._losses_alone if may_win else None
        if alone is None:
            return Decision("continued", shares)
        # A few examples cannot settle a close result, so it goes to the model that is usually the better one. At an
        # unlike client, training alone wins unless it is clearly worse. Elsewhere it has to be better by `MIN_GAIN`.
        needed = -MAX_LOSS_ALONE if is_unlike else MIN_GAIN
        wins = judge.measure_gain(alone[rows], best) > needed
        return Decision("alone" if wins else "continued", shares)

    @cached_property
    def _losses_alone(self) -> Float64 | None:
        """The loss of the model that is trained alone, on each tested example; None if a trial has no such model."""
        losses = []
        for entrants, tested in self._trials:
            if (model := entrants.train_alone()) is None:
                return None
            losses.append(measure_models(self._trainer.program, [model], tested, self._costs)[0])
        return np.concatenate(losses)


def _make_judge(spec: TaskSpec, costs: Float64, tested: Sequence[Examples]) -> Judge:
    """Return the judge for the losses on the `tested` examples. It allows for sources and for overlapping windows."""
    keys = [one.sources for one in tested if one.sources is not None]
    sources = np.concatenate(keys) if keys else None
    return Judge(find_encoding_settings(spec).count_repeats(), find_min_spread(spec, costs), sources)
