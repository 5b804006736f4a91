"""Compute each baseline: choose its clients and examples, train its models, and measure them next to the run's.

The baselines are a table that shows what federating is worth. Each `measure_` method of `Rows` returns one row:
`federated` is the run itself, `pooled` a model of all data in one place, `alone` each client's model of only its own
data, `new_client` the run's model at clients that took no part, and `personal` the clients' personal models.

Each row measures its model and the run's on the same examples. The examples are divided into groups, and each group
gives a `Pair` of *tallies*: counts and sums that can be added up, and from which the metrics follow. `differences.py`
then decides whether the difference is more than chance. `measuring.py` calls this module.

In a `Baseline`, `metrics` are those of the row's own model, and `federated` those of the run's model, which is `of_run`
in the code. `margin` is half the 95 % interval of their difference, and `reason` says why a row was not measured. A
`Recipe` is a run's input with client settings and a number of rounds. The *verdict* is the run's own summary of its
quality.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import cached_property
from math import ceil, inf
from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.option_words import option
from edgetrain.contracts import SOURCES, ClientData, metric_of
from edgetrain.contracts.baselines import Baseline, Outcome, PersonalBaseline
from edgetrain.contracts.learners import Trees
from edgetrain.datasets.tables.class_counts import replace_class_weights
from edgetrain.errors import TaskInvalid
from edgetrain.federated.auxiliary_tensors import Tensors
from edgetrain.federated.learners.registry import add_learner
from edgetrain.federated.privacy.origins import has_public_test
from edgetrain.federated.sampling import select_uniform_sample
from edgetrain.models.personal.result import PersonalModel
from edgetrain.models.runtime.alone import train_alone
from edgetrain.models.runtime.learners import StandaloneProgram
from edgetrain.models.runtime.metrics.answer_rows import find_sources
from edgetrain.models.runtime.metrics.tallies import Tally, counted_metrics, metrics_of, metrics_on, tally_of
from edgetrain.models.runtime.own_data import after_round
from edgetrain.models.runtime.programs import Program
from edgetrain.models.runtime.stored_examples import Examples, join_examples, name_beside, select_rows
from edgetrain.models.scoring.source_folds import deal_sources, number_sources
from edgetrain.server.rounds.evaluate_model import adapt_norm_statistics
from edgetrain.simulation.baselines.differences import (
    MIN_EXAMPLES,
    Pair,
    compare_personal,
    compare_tallies,
    count_gains,
    keep_run,
    mark_loss_from_size,
)
from edgetrain.simulation.baselines.recipes import choose_alone, list_pooled
from edgetrain.simulation.baselines.training import Recipe, SideRuns
from edgetrain.simulation.personal_models import PersonalModels

#: The most clients that train alone, with a table and with anything else; and the most whose test sets are added up.
MAX_ALONE_TABLES: Final = 50
MAX_ALONE: Final = 10
MAX_TESTED: Final = 500
#: By default, networks for tables train alone at as many clients as have about this many test examples.
#: Learners begin with fewer, and go on to this number only if their result is unclear,
#: at up to MAX_ALONE_LEARNERS clients.
ALONE_TEST_EXAMPLES: Final = 300
MAX_ALONE_LEARNERS: Final = 100
#: An enlarged sample with this share of the clients gets the others, too.
NEARLY_ALL: Final = 0.8
#: A third to a fifth of the clients is left out at a time, until this many have been new, or all.
MIN_NEW: Final = 12
MIN_FOLDS = 3
MAX_FOLDS = 5
#: Test examples are measured in about this many groups, whose spread gives the margin.
GROUPS: Final = 30
#: One in this many pooled training examples chooses among recipes.
VALIDATION: Final = 5
#: With more pooled examples, a training in epochs is as good as single steps or better,
#: so by default no trial chooses between them.
MAX_TRIED_EXAMPLES: Final = 10_000
#: A step of `fedsgd` needs no more examples than these, if a few parts take turns: the server's momentum averages them.
MIN_STEP_EXAMPLES: Final = 5000
MAX_PARTS: Final = 4
#: Trees are tried on about this many rows times inputs and classes, and only if an update has at most this many sums.
MAX_TREE_NUMBERS: Final = 4_000_000
MAX_TREE_SUMS: Final = 250_000
ONE_CLIENT: Final = "there is only one client"


class Rows:
    """The baselines of one run.

    Args:
        side: Reads the run's examples, and trains further models.
        weights: The run's published weights.
        own: The clients' personal models.
        rounds: The round after which the weights were published.
        has_owners: False if the examples were divided among artificial clients.
        is_pooled: Whether the run's model is that of the joined examples, however they are divided among clients.
        is_thorough: Whether the user has asked for the baselines. More networks then train alone.
        has_folds: Whether the run's verdict already has a result for new clients.
    """

    def __init__(
        self,
        side: SideRuns,
        weights: Tensors,
        own: PersonalModels,
        rounds: int,
        *,
        has_owners: bool,
        is_pooled: bool,
        is_thorough: bool,
        has_folds: bool,
    ) -> None:
        self._has_folds = has_folds
        self._is_pooled = is_pooled
        self._is_thorough = is_thorough
        self._side = side
        self._weights = weights
        self._own = own
        self._rounds = rounds
        self._has_owners = has_owners
        self._run = side.run
        self._spec = side.spec
        self._index = side.index
        self._members = {member.client: member for member in side.index.clients}
        self._tests = [test for test in side.index.client_tests if test.client in self._members]
        self.is_personal = side.run.client.is_personal and bool(self._tests)
        #: By client: the model that was trained alone, and the personal model.
        #: Only a learner's are kept, because they are small, and are needed again for a larger sample.
        self._trained_alone: dict[str, Tensors] = {}
        self._personal: dict[str, PersonalModel] = {}
        self._is_enlarged = False
        # By client: the pairs of tallies of its personal model, and of the one that it has trained alone.
        self._of_personal: dict[str, list[Pair]] = {}
        self._of_alone: dict[str, list[Pair]] = {}
        # Whether the run is measured on each client's test set, and not on one common set.
        self._is_by_client = self.is_personal or (side.spec.reads_own_data and not has_public_test(side.index))

    def measure_federated(self) -> Baseline:
        """Return the run's own row."""
        return self._federation_row

    @cached_property
    def _test_set(self) -> Examples:
        return self._side.read_test()

    @cached_property
    def _federation_row(self) -> Baseline:
        if not self._is_by_client:
            x, y = self._test_set
            metrics, examples = counted_metrics(self._side.program, self._weights, after_round(x, self._rounds), y)
            if not self._spec.reads_own_data:  # undefined classes count as they do in the run's figure
                metrics = metrics_on(self._side.program, self._weights, x, y)
            return Baseline(metrics=metrics, federated=metrics, examples=examples)
        if not self._tests:
            return Baseline(reason="there are no test examples")
        # Only the run's side of the comparison is used, which has the clients' own models if there are any.
        row = self._compare_on_clients(self._weights)
        return row.model_copy(update={"metrics": row.federated, "margin": None, "outcome": None})

    def measure_pooled(self) -> Baseline:
        """Train on all clients' examples together."""
        if len(self._members) == 1:
            return Baseline(reason=ONE_CLIENT)
        if self._spec.reads_own_data:
            return Baseline(reason="the trainer reads its own data, which Edgetrain cannot join")
        model = self._weights
        # A learner's model of all clients is exactly the pooled one, so nothing is trained for it.
        if not (self._is_pooled and self._spec.learner):
            examples = join_examples([self._side.read(member) for member in self._index.clients])
            if self._is_pooled:
                model = self._challenge_run(examples)
            else:
                recipes = list_pooled(self._run, self._spec, self._rounds, len(examples[0]))
                model = self._side.train(self._choose_recipe(recipes, examples), "pooled", examples)
        if self._is_by_client:
            return self._compare_on_clients(model)
        row = self._compare_on_test_set(self._side.program, model)
        if self._is_pooled and row.outcome == "worse":  # pooling can always give the run's own model
            model = self._weights
            row = self._compare_on_test_set(self._side.program, model)
        return row.model_copy(update={"outcome": "similar"}) if model is self._weights else row

    def _tally_test_set(self, program: Program, model: Tensors) -> list[Pair]:
        x, y = self._test_set
        _, clients, owners = self._side.test_rows
        sourced = x, y | name_beside(None, find_sources(self._spec, len(x), y, clients, owners))
        return self._tally(program, model, self._weights, sourced, GROUPS)

    def _compare_on_test_set(self, program: Program, model: Tensors) -> Baseline:
        test = self._test_set
        row = compare_tallies(self._spec, self._tally_test_set(program, model))
        # Tallies only approximate AUC and average precision, and have no room for some metrics.
        exact = {"metrics": metrics_on(program, model, *test), "federated": self._federation_row.metrics}
        return row.model_copy(update={**exact, "reason": None, "examples": self._federation_row.examples})

    def measure_trees(self) -> Baseline:
        """Train default trees in place of the network, on all clients' rows or a sample.

        Federating would give the same ones.
        """
        # As in a generated task for trees: thresholds replace the weights of classes, and the trees have version 2,
        # which starts from a linear model.
        weights, thresholds = replace_class_weights(self._spec.class_weight, self._spec.thresholds)
        as_generated = self._spec.model_copy(update={"class_weight": weights, "thresholds": thresholds})
        try:
            program = StandaloneProgram(add_learner(as_generated, Trees()))
        except TaskInvalid as error:
            return Baseline(reason=str(error))
        if program.learner.sums > MAX_TREE_SUMS:
            return Baseline(reason="the table has too many columns or classes")
        members = self._index.clients
        spec = self._spec
        seed = self._run.input.seed
        # The probability with which a row is used. From 1 on, all are.
        share = MAX_TREE_NUMBERS / (sum(one.num_examples for one in members) * (spec.x.size + len(spec.labels)))
        rng = np.random.default_rng(seed)
        first = program.learner.make_initial_model()
        x, y = join_examples(
            [select_rows(self._side.read(one), rng.random(one.num_examples) < share) for one in members]
        )
        # `[0]` drops the number of finished rounds.
        model = train_alone(program, first, x, y, spec.client, program.learner.rounds, seed=seed, client="pooled")[0]
        return self._compare_on_test_set(program, model)

    def measure_alone(self) -> Baseline:
        """Train a model for each client of a sample, on only that client's examples.

        It is measured on the client's own test examples or, if whole clients were held out, on those.
        """
        if self._index.test_row_clients and len(self._members) > 1:
            return self._measure_alone_on_test_clients()
        if (reason := self._explain_missing_tests()) is not None:
            return Baseline(reason=reason)
        recipe = choose_alone(self._run, self._spec, self._rounds)
        pairs_by_client = self._of_alone
        tests, groups = self._sample_alone(self._tests)
        # The own models on other clients' rows, which can be compared with the verdict's result for new clients.
        for_others: list[Tally] = []
        for test in tests:
            model = self._trained_alone.pop(test.client, None)
            if model is None:
                model = self._side.train(recipe, test.client, self._side.read(self._members[test.client]))
            if self._spec.learner is not None:
                self._trained_alone[test.client] = model
            if self._has_folds:
                for_others += self._tally_others(model, test.client)
            pairs_by_client[test.client] = self._tally_client(model, test, groups)
        row = self._compare(pairs_by_client).model_copy(update=count_gains(self._spec, [*pairs_by_client.values()]))
        if not for_others:
            return row
        metrics = metrics_of(self._spec, np.sum(for_others, axis=0))
        return row.model_copy(update={"for_others": metrics.get(self._spec.score)})

    def _sample_alone(self, tests: Sequence[ClientData]) -> tuple[Sequence[ClientData], int]:
        """Return the test sets of the clients that get their own model, and the number of groups for each test set."""
        sample = self._sample(tests, self._count_clients_alone(tests))
        # The clients of a sample stand for the others, so each is one group. If all clients are measured, their
        # examples are divided into about `GROUPS` groups in all.
        return sample, ceil(GROUPS / len(sample)) if len(sample) == len(tests) else 1

    def enlarge_sample(self) -> bool:
        """Let more clients train alone when the rows are measured again. Return False if they would be the same."""
        if not self._of_alone or self._spec.learner is None:
            return False
        self._is_enlarged = True
        return min(self._count_clients_alone(self._tests), len(self._tests)) > len(self._of_alone)

    def can_test_more_clients(self) -> bool:
        """Return whether more clients would train alone if the user asked for the baselines."""
        return not self._is_thorough and 0 < len(self._of_alone) < min(len(self._tests), self._max_alone)

    @property
    def _max_alone(self) -> int:
        if self._spec.learner is not None:
            return MAX_ALONE_LEARNERS
        return MAX_ALONE_TABLES if self._spec.has_table_defaults else MAX_ALONE

    def measure_personal(self) -> PersonalBaseline:
        """Run the local step at the clients that also train alone, or at test clients."""
        step = self._own.step
        assert step is not None, "only a run with `personal` has this row"  # noqa: S101
        tests, groups = self._sample_alone(self._tests or self._index.client_tests)
        for test in tests:
            of_run = self._own.apply_strategy(test.client, self._spec, self._weights)
            personal = self._personal.get(test.client) or step.make(test.client, of_run)
            if self._spec.learner is not None:
                self._personal[test.client] = personal
            of_run = (
                self._adapt(of_run, (personal.tested.x, dict(personal.tested.y))) if personal.tested.size else of_run
            )
            if parts := _deal_groups(personal.tested.size, personal.tested.sources, groups):
                self._of_personal[test.client] = [
                    (personal.tally(part), personal.tally(part, instead=of_run)) for part in parts
                ]
        choices = Counter(step.chosen[test.client].choice for test in tests)
        if not self._of_personal:
            return PersonalBaseline(reason="the clients have too few examples", choices=choices)
        switched = {client for client in self._of_personal if step.chosen[client].choice != "shared"}
        if not switched:  # the clients' models are the run's, so there is nothing to estimate
            self._of_personal = keep_run(self._of_personal, except_for=switched)
        row = compare_personal(self._spec, self._of_personal, switched)
        return PersonalBaseline(**row.model_dump() | {"choices": choices})

    def compare_personal_with_alone(self) -> Outcome | None:
        """Return how the personal models do against those trained alone, if both rows have the same examples."""
        if not self._of_personal or _count_groups(self._of_personal) != _count_groups(self._of_alone):
            return None
        pairs = [
            # The first tally of each pair is that of the row's own model.
            (personal[0], alone[0])
            for client, groups in self._of_personal.items()
            for personal, alone in zip(groups, self._of_alone[client], strict=True)
        ]
        return compare_tallies(self._spec, pairs).outcome

    def _tally_others(self, model: Tensors, client: str) -> list[Tally]:
        """Measure a client's own model on the other clients' rows of the test set, if there are any."""
        is_other = np.array(self._side.test_rows.owners) != client
        if not is_other.any():
            return []
        return [tally_of(self._side.program, model, *select_rows(self._test_set, is_other))]

    def _measure_alone_on_test_clients(self) -> Baseline:
        """Measure each client's own model on the whole test set.

        The margin is that over these models, or that over the test clients if it is larger.
        """
        recipe = choose_alone(self._run, self._spec, self._rounds)
        test = self._test_set
        # [models, groups of test clients, 2, numbers]
        tallies = []
        for member in self._sample(self._index.clients, MAX_ALONE):
            model = self._side.train(recipe, member.client, self._side.read(member))
            tallies.append(self._tally_test_set(self._side.program, self._adapt(model, test)))
        pairs, by_group = ([(own, of_run) for own, of_run in np.sum(tallies, axis)] for axis in (1, 0))
        row = max(
            (compare_tallies(self._spec, one) for one in (pairs, by_group)),
            key=lambda one: inf if one.margin is None else one.margin,
        )
        if row.reason is not None:
            return row
        if len(test[0]) < MIN_EXAMPLES:
            row = row.model_copy(update={"margin": None, "outcome": "unclear"})
        return row.model_copy(update={"examples": len(test[0]), **count_gains(self._spec, [[one] for one in pairs])})

    def _count_clients_alone(self, tests: Sequence[ClientData]) -> int:
        """Return the size of the sample. Small clients are cheap, and more of them are needed for a conclusion."""
        is_first_look = self._spec.learner is not None and not self._is_enlarged
        if self._is_thorough and not is_first_look:
            return self._max_alone
        wanted = 2 * MIN_EXAMPLES if is_first_look else ALONE_TEST_EXAMPLES
        # The number of clients that have `wanted` test examples together, by their mean size.
        needed = wanted * len(tests) // sum(test.num_examples for test in tests)
        if self._is_enlarged and needed >= NEARLY_ALL * len(tests):
            needed = len(tests)
        return min(max(MAX_ALONE, needed), MAX_ALONE_TABLES if is_first_look else self._max_alone)

    def measure_new_client(self) -> Baseline:
        """Repeat the run without some clients, and measure its global model on their test examples."""
        if self._has_folds:
            return Baseline(reason="the verdict already has the result for new clients")
        if self._index.test_row_clients:
            return Baseline(reason="with test clients, the rows above are already those of new clients")
        if (reason := self._explain_missing_tests() or self._explain_no_folds()) is not None:
            return Baseline(reason=reason)
        recipe = Recipe(self._run.input, self._run.client, self._rounds)
        pairs_by_client = dict[str, list[Pair]]()
        # The same models at clients that did take part. They show how much of a loss is due to having fewer examples.
        known = list[Pair]()
        order = np.random.default_rng(self._run.input.seed).permutation(len(self._tests))
        # Each fold is a set of clients that is left out. With many clients, the folds are smaller parts of them, and
        # the loop ends as soon as enough clients and examples have been new.
        for fold in np.array_split(order, min(len(order), MAX_FOLDS, max(MIN_FOLDS, len(order) // MIN_NEW))):
            new = {self._tests[at].client: self._tests[at] for at in fold[:MAX_TESTED]}
            others = ((name, self._side.read(member)) for name, member in self._members.items() if name not in new)
            if self._is_pooled:
                model = self._repeat_run(recipe, join_examples([examples for _, examples in others]))
            else:
                model = self._side.federate(recipe, others)
            for name, test in new.items():
                pairs_by_client[name] = self._tally_client(self._adapt(model, self._side.read(test)), test, 1)
            if kept := [test for test in self._tests if test.client not in new]:
                for test in self._sample(kept, max(len(new), MIN_NEW)):
                    known += self._tally_client(self._adapt(model, self._side.read(test)), test, 1)
            if len(pairs_by_client) >= MIN_NEW and self._compare(pairs_by_client).examples >= MIN_EXAMPLES:
                break
        row = self._compare(pairs_by_client)
        # With personal models, the global one is worse for known clients anyway.
        return row if self.is_personal or not known else mark_loss_from_size(self._spec, row, known)

    def _repeat_run(self, recipe: Recipe, joined: Examples) -> Tensors:
        """Return the model of a run that `is_pooled`, for other examples."""
        if self._spec.learner is not None:
            return self._side.train(replace(recipe, is_local=True), "pooled", joined)
        parts = min(len(joined[0]) // MIN_STEP_EXAMPLES, MAX_PARTS)
        if parts > 1:
            return self._side.train_in_parts(recipe, joined, parts)
        return self._side.train(recipe, "pooled", joined)

    def _explain_missing_tests(self) -> str | None:
        if len(self._members) == 1:
            return ONE_CLIENT
        return None if self._tests else "the test examples belong to no client"

    def _explain_no_folds(self) -> str | None:
        if not self._has_owners:
            return "the examples were divided among artificial clients"
        if self._run.is_protected:
            return f"it needs another private run, with {option('test_clients')}"
        return None if self._run.input.cohorts is None else "`cohorts` names the clients of each round"

    def _challenge_run(self, examples: Examples) -> Tensors:
        """Return the pooled model for a network whose run already equals one step at a time on the pooled examples.

        The other way to use pooled data is the longest training in epochs. With few examples, validation examples
        choose between the two recipes; if the run's is better, its own weights are returned.
        """
        recipe = list_pooled(self._run, self._spec, self._rounds, len(examples[0]))[-1]
        of_run = Recipe(self._run.input, self._run.client, self._rounds)
        if recipe.client == of_run.client:
            return self._weights
        if len(examples[0]) <= MAX_TRIED_EXAMPLES and self._choose_recipe([of_run, recipe], examples) is of_run:
            return self._weights
        return self._side.train(recipe, "pooled", examples)

    def _rank(self, examples: Examples, model: Tensors) -> tuple[float, float]:
        """Return a key that is smallest for the best model on these examples."""
        name = self._spec.score
        sign = 1 if metric_of(name).is_error else -1
        metrics = metrics_on(self._side.program, model, *examples)
        # A model without the score ranks last, and the loss breaks ties.
        return sign * metrics.get(name, sign * inf), metrics["loss"]

    def _choose_recipe(self, recipes: Sequence[Recipe], examples: Examples) -> Recipe:
        """Return the recipe that does best on training examples which it has not seen."""
        held = self._mark_validation()
        if len(recipes) == 1 or held.all() or not held.any():
            return recipes[-1]
        kept = select_rows(examples, ~held)
        validation = select_rows(examples, held)
        return min(recipes, key=lambda recipe: self._rank(validation, self._side.train(recipe, "pooled", kept)))

    def _mark_validation(self) -> Array:
        """Return which of the pooled training examples are held out to choose a recipe.

        They are chosen as the test set was: whole clients, each client's last examples, or random sources.
        """
        sizes = [member.num_examples for member in self._index.clients]
        rng = np.random.default_rng(self._run.input.seed)
        if self._index.test_row_clients:
            return np.repeat(rng.permutation(len(sizes)) % VALIDATION == 0, sizes)
        if (self._index.source.get("hold_out") or {}).get("last"):
            return np.concatenate([np.arange(size) >= size - size // VALIDATION for size in sizes])
        sources = self._side.read_training_sources()
        places = np.arange(sum(sizes)) if sources is None else number_sources(sources)[1]
        return np.asarray(rng.permutation(places.max() + 1)[places] % VALIDATION == 0)

    def _sample(self, tests: Sequence[ClientData], most: int) -> Sequence[ClientData]:
        # The round number is always 0, so a larger sample of the same clients contains a smaller one.
        return select_uniform_sample(tests, min(most, len(tests)), self._run.input.seed, 0)

    def _compare_on_clients(self, model: Tensors) -> Baseline:
        tests = self._sample(self._tests, MAX_TESTED)
        return self._compare(
            {test.client: self._tally_client(model, test, ceil(GROUPS / len(tests))) for test in tests}
        )

    def _compare(self, pairs_by_client: dict[str, list[Pair]]) -> Baseline:
        row = compare_tallies(self._spec, [pair for pairs in pairs_by_client.values() for pair in pairs])
        return row.model_copy(update={"clients": tuple(sorted(pairs_by_client))})

    def _tally_client(self, model: Tensors, test: ClientData, groups: int) -> list[Pair]:
        """Measure a model, and the one that the client has from the run, on the client's test examples."""
        examples = self._side.read(test, with_sources=True)
        of_run = self._adapt(self._weights, examples)
        of_run = self._own.apply_strategy(test.client, self._spec, of_run) if self.is_personal else of_run
        return self._tally(self._side.program, model, of_run, examples, groups)

    def _adapt(self, model: Tensors, examples: Examples) -> Tensors:
        """Give a model the moving means and variances of these examples, if the run's clients keep their own."""
        return adapt_norm_statistics(self._run, self._side.program, dict(model), examples)

    def _tally(self, program: Program, model: Tensors, of_run: Tensors, examples: Examples, groups: int) -> list[Pair]:
        """Measure both models on each of at most so many groups of examples. A trainer's own data stay whole."""

        def measure(runner: Program, weights: Tensors, part: Examples) -> Tally:
            # `after_round` only tells a trainer's own data which round's model is measured.
            return tally_of(runner, weights, after_round(part[0], self._rounds), part[1])

        parts = (
            [examples]
            if self._spec.reads_own_data
            else (
                select_rows(examples, rows) for rows in _deal_groups(len(examples[0]), examples[1].get(SOURCES), groups)
            )
        )
        pairs: list[Pair] = []
        for part in parts:
            of_model = measure(program, model, part)
            pairs.append((of_model, of_model if model is of_run else measure(self._side.program, of_run, part)))
        return pairs


def _deal_groups(examples: int, sources: Array | None, groups: int) -> list[Array]:
    """Return the rows of at most so many groups. The sources are dealt out in turn, or else the examples."""
    dealt = np.arange(examples) % groups if sources is None or not examples else deal_sources(sources, groups)
    return [np.flatnonzero(dealt == group) for group in np.unique(dealt)]


def _count_groups(pairs_by_client: Mapping[str, list[Pair]]) -> dict[str, int]:
    return {client: len(pairs) for client, pairs in pairs_by_client.items()}
