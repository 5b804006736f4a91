"""Train the candidates for a client's personal model, whichever kind of model its task has.

A network is continued by further rounds of gradient steps, a solved last layer by `layers.py`, and boosted trees by
`forests.py`. This module also knows when a model that is trained alone is worth its time.

The *shared* model is the federation's. To *continue* it is to train it further on one client's examples, and to train
*alone* is to start anew with only those. `Candidates` are some models and the mixtures of them among which the client
chooses. A task with a *learner* computes its model from sums, and not by gradient steps: either it `is_solved`, which
means a network's last layer, or it `is_standalone`, which means a forest.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import Final

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Float64
from edgetrain.contracts import ClientSettings
from edgetrain.contracts.learners import RescaledLinear
from edgetrain.errors import TrainingFailed
from edgetrain.federated.auxiliary_tensors import Tensors
from edgetrain.federated.learners.trees.learner import TreesLearner
from edgetrain.federated.protocol.assignment import make_client_rng
from edgetrain.models.personal.candidates import Candidates
from edgetrain.models.personal.examples import Examples
from edgetrain.models.personal.forests import continue_forest
from edgetrain.models.personal.layers import continue_layer
from edgetrain.models.personal.protection import Protection
from edgetrain.models.personal.refitting import weigh_examples
from edgetrain.models.runtime.alone import train_alone
from edgetrain.models.runtime.learners import StandaloneProgram
from edgetrain.models.runtime.training_program import TrainingProgram

#: A network is continued in stages of these numbers of rounds, and is a candidate after each stage.
FURTHER_ROUNDS: Final = (1, 3)
#: The rounds of a network that is trained alone. The second number is for a generated network for tables.
ROUNDS_ALONE: Final = 10
TABLE_ROUNDS_ALONE: Final = 30
#: A network trains alone if continuing leaves at most this share of the shared model's loss:
#: the client is unlike the others.
MAX_REMAINING_LOSS: Final = 0.5
#: A learner trains alone if the unchanged shared model has at most this share in the continued one.
MAX_SHARED_SHARE: Final = 0.5
#: On fewer examples, a refitted forest is better than trees that are trained alone, which take ten times as long.
MIN_EXAMPLES_FOR_TREES: Final = 500


class OutOfTime(Exception):
    """The deadline has passed."""


@dataclass(frozen=True)
class LocalTrainer:
    """Trains one client's models.

    Attributes:
        program: The task's training program. It may skip frozen layers, and then takes their output as its examples. It
            always does if a solved layer follows such layers.
        shared: The weights of the shared model.
        first: A network's initial weights. Without them, no network is trained alone.
        settings: The batch size, learning rate and other settings of a round.
        seed: Seeds the random choices, together with `client`.
        client: The client's name.
        until: The deadline as a time of `clock`, or None.
        clock: Returns the current time in seconds.
        protection: What may change, if the client has scarce classes. No model is then trained alone, because it would
            not know them.
    """

    program: TrainingProgram
    shared: Tensors
    first: Tensors | None
    settings: ClientSettings
    seed: int
    client: str
    until: float | None
    clock: Callable[[], float]
    protection: Protection | None = None

    def continue_shared(self, examples: Examples) -> Candidates | None:
        """Return the continued models, or None if too few examples count for a weight to rest on them.

        Raises:
            OutOfTime: the deadline has passed.
        """
        if self.until is not None and self.clock() > self.until:
            raise OutOfTime
        if self.program.spec.learner is None:
            return self.continue_network(examples, FURTHER_ROUNDS)
        candidates = self._refit(examples)
        if candidates is None or self.protection is None:
            return candidates
        # The first model answers as the shared one does, and has the shapes of the others.
        shared, *refitted = candidates.models
        return replace(candidates, models=[shared, *(self.protection.project(one, shared) for one in refitted)])

    def _refit(self, examples: Examples) -> Candidates | None:
        """Return the continued models of a forest or a solved layer, or None if too few examples have a weight."""
        program = self.program
        spec = self.program.spec
        assert spec.learner is not None  # noqa: S101
        # This leaves out the examples whose weight is 0.
        labelled = weigh_examples(program, examples)
        if len(labelled.x) < limits.MIN_GROUP:
            return None
        if spec.is_solved:
            return continue_layer(spec, RescaledLinear.model_validate(spec.learner.settings), self.shared, labelled)
        assert isinstance(program, StandaloneProgram) and isinstance(program.learner, TreesLearner)  # noqa: S101, PT018
        # The 0 takes the place of a round's number in the generator's seed.
        return continue_forest(spec, program.learner, self.shared, labelled, make_client_rng(self.seed, 0, self.client))

    @property
    def always_trains_alone(self) -> bool:
        """Whether training alone takes too little time to leave it out, as for a table's network."""
        return self.protection is None and self.first is not None and self.program.spec.has_table_defaults

    def is_unlike_others(self, remaining_loss: float) -> bool:
        """Return whether the client differs so much from the others that a network is probably better trained anew.

        `remaining_loss` is the continued model's loss, as a fraction of the shared model's.
        """
        return self.program.spec.learner is None and remaining_loss <= MAX_REMAINING_LOSS

    def may_be_better_alone(self, shares: Float64, examples: int, *, is_unlike: bool) -> bool:
        """Return whether to train alone, if the continued model has these shares.

        `shares` are the proportions in which it mixes the candidates' models, with the shared model first. `examples`
        is the number of training examples, and `is_unlike` the result of `is_unlike_others`.
        """
        spec = self.program.spec
        if self.protection is not None:
            return False
        if spec.learner is None:
            return self.always_trains_alone or (self.first is not None and is_unlike)
        return shares[0] <= MAX_SHARED_SHARE and (spec.is_solved or examples >= MIN_EXAMPLES_FOR_TREES)

    def train_alone(self, examples: Examples) -> Tensors | None:
        """Return the model of only these examples, or None if it diverges or misses the deadline."""
        program = self.program
        spec = self.program.spec
        # A learner may have no `first`. A solved layer does not depend on where it starts, and a forest starts empty.
        first = self.first or self.shared
        if isinstance(program, StandaloneProgram) and spec.is_standalone:
            first = program.learner.make_initial_model()
        rounds = TABLE_ROUNDS_ALONE if spec.has_table_defaults else ROUNDS_ALONE
        try:
            return self._train(first, examples, rounds if spec.learner is None else spec.learner.rounds, self.seed)
        except OutOfTime:
            return None

    def continue_network(self, examples: Examples, stages: Sequence[int]) -> Candidates:
        """Return the candidates of a network: after each stage of further rounds, and half way back to the shared one.

        `stages` has the number of rounds of each stage, which continues from the one before.

        Raises:
            OutOfTime: the deadline has passed.
        """
        models = [self.shared]
        for stage, rounds in enumerate(stages, 1):
            # A stage that diverges repeats the model before it.
            models.append(self._train_further(models[-1], examples, rounds, self.seed + stage) or models[-1])
        # Each row has one candidate's proportions of the models: first each model by itself, then each continued model
        # half and half with the shared one.
        unmixed = np.eye(len(models))
        return Candidates(models, np.concatenate([unmixed, (unmixed[0] + unmixed[1:]) / 2]))

    def _train_further(self, start: Tensors, examples: Examples, rounds: int, seed: int) -> Tensors | None:
        """Return the network after these rounds, with its scarce classes protected, or None if it diverges."""
        if self.protection is None:
            return self._train(start, examples, rounds, seed)
        examples = self.protection.drop_hidden(self.program, self.shared, examples)
        if not examples.size:
            return start
        of_last_layers = replace(self, program=self.program.fix_other_weights(self.protection.projections))
        model = of_last_layers._train(self.protection.hide_classes(start), examples, rounds, seed)
        return None if model is None else self.protection.project(model, self.shared)

    def _train(self, start: Tensors, examples: Examples, rounds: int, seed: int) -> Tensors | None:
        """Return the model after these rounds, or None if it diverges."""
        try:
            model, done = train_alone(
                self.program,
                start,
                *examples,
                self.settings,
                rounds,
                seed=seed,
                client=self.client,
                until=self.until,
                clock=self.clock,
                stops_early=True,
            )
        except TrainingFailed:
            return None
        # Rounds that a learner leaves out by `stops_early` count as done, so only the deadline can cause this.
        if done < rounds:
            raise OutOfTime
        return model if all(np.isfinite(one).all() for one in model.values()) else None
