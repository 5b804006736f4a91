"""The learner of gradient-boosted trees, which joins the other modules of this package (docs/adr/0076).

In a round, the global model has the forest so far and a *plan* of the histograms that the server wants. Each client
walks its examples through the forest, and adds their gradients to those histograms (`compute_sums`). From the total,
the server splits leaves (`growing.py`) and makes the next plan (`planning.py`).

The server keeps nothing between rounds. The plan, the scales and the grid for finding thresholds travel in the model,
as its `WORK` tensors.

A round's sums are one vector in three parts: the counts of the labels, the counts on the grid if the round has any, and
the *rest*. The rest holds the plan's histograms, the first round's moments, or the linear part's products.

Clients call `compute_sums`, and CloseRound calls `compute_next_model`, through the interface in `learners/base.py`. A
`Step` has the round's number, from 1 in each run, and `min_group`, the fewest examples on which the server may base a
threshold. Further terms:

- A *feature* is a number, a category, or one hash bucket of a text's words (`is_word`).
- A *score* is one raw output of the forest: a logit, or a predicted number. `objective.outputs` is their number.
- *Terms* has two meanings. An example's terms are its gradients and Hessians, as integers. `linear_terms` are the
  inputs of the *linear part*, a ridge regression to whose scores the trees add theirs (`linear_start.py`).
- The *scales* are divisors that bring an example's terms near to 1 before they are rounded (`objective.py`).
- Clients count the values of each number in the *cells* of a *grid*. From these counts the server derives the
  *candidates*, which are the thresholds that a split may use (`quantiles.py`).
- *Version* means `Trees.version`, and not a published model. Version 2 adds the linear part, and the *evidence*, which
  measures whether the residuals still depend on the features, so that trees do not fit noise (`evidence.py`).
  Version 3 has a linear part for any number of classes, and adapts its regularisation to the table (`growing.py`).
- `Kernels` has the loops over the examples, and a `Walker` uses them to find each example's leaves.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Any, Final

import numpy as np

from edgetrain import limits
from edgetrain.common.array_types import Array, Float32, Float64, Int64
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.drift import Counts
from edgetrain.contracts.learners import LINEAR, Trees
from edgetrain.errors import TaskInvalid
from edgetrain.federated.fleet.histograms import trim_counts
from edgetrain.federated.learners.base import WORK, Batch, BatchSums, Model, Step
from edgetrain.federated.learners.trees import quantiles
from edgetrain.federated.learners.trees.arithmetic import to_float32
from edgetrain.federated.learners.trees.evidence import FIRST_EVIDENCE
from edgetrain.federated.learners.trees.features import encode_features
from edgetrain.federated.learners.trees.forest import MAX_FLOAT, Forest, read_linear_part, read_tensors, require_valid
from edgetrain.federated.learners.trees.growing import EXPLORING_ROUNDS, Grower, Growth
from edgetrain.federated.learners.trees.histograms import convert_cells
from edgetrain.federated.learners.trees.linear_part import LinearPart
from edgetrain.federated.learners.trees.linear_start import LINEAR_ROUNDS, Counted, LinearStart
from edgetrain.federated.learners.trees.objective import MAX_TERM, Scales
from edgetrain.federated.learners.trees.plan import MAX_BINS, Plan, count_channels, count_terms
from edgetrain.federated.learners.trees.planning import Planner, count_leaves
from edgetrain.federated.learners.trees.serving import ForestLearner
from edgetrain.federated.learners.trees.walking import Walker

#: Limits on the number of sums, which have 8 bytes each. Unless the task sets `sums`, an update has at most 1 MB. Only
#: very many columns or classes get more, up to 16 MB.
USUAL_SUMS: Final = 124_000
MAX_DEFAULT_SUMS: Final = 2_000_000
#: The features and terms that are worked on at once, and the trees that are walked at once.
CHUNK_NUMBERS = 2**18
CHUNK_TREES = 32
#: A batch with fewer examples gets no cache, because it walks the forest faster than the cache's digest is computed.
MIN_CACHED_EXAMPLES: Final = 1000
#: The `WORK` tensors besides the plan's, each with its type and a letter for each axis. K: scores, Y: classes or
#: labels, X: counted features, G: cells of a grid, F: all features, C: candidates. `_read_work` has their sizes.
LAYOUT: Final = {
    "residual_scale": ("float32", "K"),
    "weight_scale": ("float32", "1"),
    "class_scale": ("float32", "Y"),
    "grid": ("float32", "XG"),
    "candidates": ("float32", "FC"),
}


class TreesLearner(ForestLearner):
    """Boosted trees, of which several grow at once.

    A run's first round finds scales and thresholds. Each further one starts a tree, and adds a level to all unfinished
    ones. From version 2 on, the `LINEAR_ROUNDS` learn the linear part instead, unless the run has begun with splits.
    """

    # The largest magnitude that one example adds to a sum, and a run's default number of rounds.
    max_term = MAX_TERM
    rounds = 60

    def __init__(self, spec: TaskSpec, settings: Mapping[str, Any]) -> None:
        if spec.kind == "detection" or len(spec.x.shape) != 1 or len(spec.y) != 1 or spec.steps:
            raise TaskInvalid(
                f"task {spec.task!r} has inputs of the shape {list(spec.x.shape)}: trees expect a table's rows, "
                "each with a class, labels or numbers; train a network instead"
            )
        self.settings = Trees(**settings)
        super().__init__(spec)
        #: The positions of the features that are numbers, whose values are counted on the grid.
        self._counted = [at for at, one in enumerate(self.features) if not (one.categories or one.is_word)]
        columns = (spec.input_spec.columns or {}).get("columns", ())
        self._number_columns = {one["name"] for one in columns if one["kind"] == "number"}
        # Several labels would each need their own products, because their Hessians differ. Classes can share one.
        has_one_hessian = self.objective.has_numbers or self.objective.outputs == 1
        has_one_hessian |= self.objective.has_classes and self.settings.version > 2
        # `_start` learns the linear part. It is None if the forest has none to learn.
        self._start = None
        if self.settings.version > 1 and has_one_hessian:
            self._start = LinearStart(self.features, self.objective)
        self.sums, self._cells = self._choose_sizes(spec.task)
        if self._start is not None:
            _, _, rest = self._divide_sums(np.empty(self.sums, np.int64), 1)
            if self._start.count_room(rest) < 1:  # the products of very many labels fill the sums
                self._start = None

    def _choose_sizes(self, task: str) -> tuple[int, int]:
        """Return the number of sums, and the cells of a feature's grid."""
        objective = self.objective
        counted = len(self._counted)
        # The most leaves of all growing trees, and the most of them that get histograms.
        leaves, split = count_leaves(self.settings.depth)
        # `channels` is the number of sums of one bin. A category has two further bins: for unknown words and for gaps.
        channels = count_channels(objective.outputs)
        bins = [one.categories + 2 if one.categories else MAX_BINS for one in self.features]
        # Every round needs the labels' counts, and either the leaves' sums or the first round's moments.
        fixed = objective.label_sums + max(leaves * count_terms(objective.outputs), objective.first_sums)
        # `least` has room for one histogram in each growing tree, and `ample` for all that a plan could want.
        least = fixed + counted * quantiles.MIN_CELLS + self.settings.depth * max(bins) * channels
        ample = fixed + counted * quantiles.MAX_CELLS + int(split * sum(bins) * channels * self.settings.column_share)
        if self._start is not None:
            ample = max(ample, fixed + counted * quantiles.MAX_CELLS + 2 * self._start.count_wanted_sums())
        sums = self.settings.sums or min(max(min(ample, USUAL_SUMS), 2 * least), MAX_DEFAULT_SUMS)
        if sums < least:
            raise TaskInvalid(
                f"task {task!r}: trees for {len(self.features):,} features and {objective.labels:,} "
                f"classes or labels need at least {least:,} sums from each client, and may have {sums:,}: "
                f"set Trees(sums={2 * least}), lower its depth, leave columns out, or train a network"
            )
        max_cells = quantiles.MAX_CELLS
        if any(one.is_word for one in self.features):  # each has a row of candidates in the model, too
            max_cells = max_cells // 4 if counted else quantiles.MIN_CELLS
        # The grids get at most a third of the sums beyond `least`.
        return sums, min(quantiles.MIN_CELLS + (sums - least) // (3 * max(counted, 1)), max_cells)

    def make_initial_model(self) -> dict[str, Array]:
        """Return the tensors of a forest of one leaf, whose scores are 0."""
        forest = Forest.make_empty(self.features, self.objective.outputs)
        if self.settings.version > 1:
            forest = replace(forest, linear=LinearPart.make_empty(self.objective.outputs))
        return forest.to_tensors()

    def _read_plan(self, model: Model, forest: Forest, room: int) -> Plan:
        """Return the plan of a model with this `forest`, after checking its tensors (`Plan.read`)."""
        return self._read_once(model, (Plan, room), lambda: Plan.read(model, forest, len(self.features), room))

    def sum_gains(self, model: Model) -> dict[str, float]:
        """Return each column's share of the gain of all splits; all are 0 without a split."""
        forest = self.read_forest(model)
        shares = defaultdict[str, float](float)
        gains = np.bincount(forest.feature, forest.gain, len(self.features))
        if forest.linear is not None:
            gains += np.bincount(forest.linear.feature, forest.linear.gain, len(self.features))
        for feature, share in zip(self.features, gains / (gains.sum() or 1), strict=True):
            shares[feature.column] += float(share)
        return dict(shares)

    def infer(self, model: Model, x: Float32, cache: dict[str, Array] | None = None) -> Float32:
        """Return [examples, labels]: a logit for each class or label, or the numbers in their own units."""
        kernels = self.kernels(self.read_forest(model), self._is_category)
        walker = Walker(kernels, encode_features(self.features, x))
        trees = len(kernels.forest.roots)
        # The last `depth` trees may still grow, so their scores would be of no use for the next round's model.
        cached = trees if cache is None else max(trees - self.settings.depth, 0)
        scores = self._compute_scores(walker, cached, cache).copy()
        self._add_trees(walker, range(cached, trees), scores)
        return self.objective.answer(to_float32(scores))

    def compute_sums(self, model: Model, batch: Batch, step: Step) -> BatchSums:
        """Return a batch's sums for this round, and its mean loss. Examples with the weight 0 count nowhere."""
        forest = self.read_forest(model)
        objective = self.objective
        sums = np.zeros(self.sums, np.int64)
        labels, counts, rest = self._divide_sums(sums, step.round)
        # There are three kinds of round. The first has neither terms nor a plan, one that learns the linear part has
        # terms, and any other has a plan. The trees before `finished` no longer grow.
        linear_terms = self._read_terms(model, step, rest)
        plan = None if step.round == 1 or linear_terms else self._read_plan(model, forest, len(rest))
        finished = len(forest.roots) - (0 if plan is None else len(plan.rounds_left))
        kernels = self.kernels(forest, self._is_category)
        values = encode_features(self.features, batch.x)
        cache = batch.cache if len(values) >= MIN_CACHED_EXAMPLES else None
        walker = Walker(kernels, values, finished, cache)
        scores = self._compute_scores(walker, finished, cache)
        y = batch.y.reshape(len(values), -1)
        weights = np.ones(len(y), np.float32) if batch.weights is None else batch.weights.reshape(len(y))
        if not weights.all():
            kept = weights > 0
            values = values[kept]
            scores = scores[kept]
            y = y[kept]
            weights = weights[kept]
            walker = Walker(kernels, values)  # the cache has the positions of all rows
        scales, grid, _ = self._read_work(model, step)
        loss = 0.0
        # `scores` has only the finished trees. For each chunk, `walk` adds the growing ones to `current`, and returns
        # the leaves that the examples have `reached` in them.
        for rows in self._cut_chunks(len(y)):
            scaled = objective.scale_weights(scales, y[rows], weights[rows])
            current = scores[rows].copy()
            labels += objective.sum_labels(y[rows], scaled)
            if counts.size:
                counts += quantiles.count_cells(values[rows], self._counted, grid)
            reached = walker.walk(range(finished, len(forest.roots)), rows, current)
            terms, part = objective.compute_terms(scales, current, y[rows], scaled)
            loss += part
            if step.round == 1:
                rest[: objective.first_sums] += objective.sum_first_moments(current, y[rows], weights[rows])
            # The counts of categories and gaps let the server choose the linear part's terms for the next round.
            if plan is None and (start := self._start) is not None:
                start.add_counts(values[rows], rest)
                if linear_terms is not None:
                    targets, hessian = start.compute_targets(forest, values[rows], current, y[rows])
                    start.add_products(linear_terms, values[rows], targets, hessian * scaled, rest)
            if plan is not None:
                kernels.add_terms(plan, reached, values[rows], terms, rest)
        walker.update_cache()
        return BatchSums(sums, loss / len(y) if len(y) else None)

    def compute_next_model(self, model: Model, total: Int64, step: Step) -> dict[str, Array]:
        """Return the next model from the total of the clients' sums.

        The phases: take the bias and the scales from a first round, solve the linear part and choose its next terms,
        refine the grid, grow the trees if the round had a plan, and plan the next round.
        """
        forest = self.read_forest(model)
        labels, counts, rest = self._divide_sums(total, step.round)
        scales, grid, candidates = self._read_work(model, step)
        # The plan and the terms stay in the model during each other's rounds.
        tensors = {name: tensor for name, tensor in model.items() if name.startswith(WORK) and step.round > 1}
        linear_terms = self._read_terms(model, step, rest)
        # A forest is new if none of its trees has a split, so that all nodes are roots.
        is_new = step.round == 1 and len(forest.left) == len(forest.roots)
        if step.round == 1:
            forest, scales = self.objective.start(forest, labels, rest)
        if self._start is not None and (is_new or linear_terms is not None):
            counted = self._count_groups(labels, grid, counts, step)
            if linear_terms is not None and counted.examples >= step.min_group:
                forest = replace(forest, linear=self._start.solve(forest, linear_terms, rest, counted))
            tensors |= self._start.choose_terms(rest, counted).to_tensors(WORK + LINEAR)
        # `counts` has no rows in a round that does not count, so the grid and the candidates then stay as they are.
        grid = grid.copy()
        candidates = candidates.copy()
        for row, feature in enumerate(self._counted[: len(counts)]):
            grid[row], candidates[feature] = quantiles.refine(grid[row], candidates[feature], counts[row], step)

        # `has_plan`: the trees have begun. `is_linear_next`: the next round learns the linear part. `growth` is the
        # forest from which the next round is planned: grown after a round with a plan, or as it is before the first
        # plan.
        has_plan = WORK + "leaves" in tensors
        is_linear_next = WORK + LINEAR + "code" in tensors and step.round + 1 in LINEAR_ROUNDS
        growth = None
        if step.round > 1 and linear_terms is None:
            growth, scales = self._grow(model, forest, scales, total, step)
        elif not (has_plan or is_linear_next):
            evidence = FIRST_EVIDENCE if self.settings.version > 1 else None
            growth = Growth(forest, np.zeros(forest.value.shape), np.ones(self.objective.outputs), evidence)
        if growth is not None:  # otherwise the trees have not begun, or their plan waits for the next round
            planner = Planner(self.settings, self.features, candidates, step._replace(round=step.round + 1))
            room = len(self._divide_sums(total, step.round + 1)[2])
            # The first plan starts `depth` trees at once, and each later one starts a single tree.
            forest, plan = planner.plan(growth, room, 1 if has_plan else self.settings.depth)
            tensors |= plan.to_tensors()
            if growth.evidence is not None:
                tensors[WORK + "evidence"] = np.array([growth.evidence], np.float32)
        work = {**scales._asdict(), "grid": grid, "candidates": candidates}
        return forest.to_tensors() | tensors | {WORK + name: tensor for name, tensor in work.items()}

    def has_finished(self, model: Model, step: Step) -> bool:
        """Return whether further rounds are of no use: from version 2 on, if no growing tree has found a split."""
        if self.settings.version == 1 or step.round < EXPLORING_ROUNDS:
            return False
        forest = self.read_forest(model)
        # The last `depth` trees are the growing ones. Without a split, each has only one node.
        return len(forest.left) - int(forest.roots[-self.settings.depth :][0]) <= self.settings.depth

    def _grow(self, model: Model, forest: Forest, scales: Scales, total: Int64, step: Step) -> tuple[Growth, Scales]:
        """Return the forest after a round with a plan, and the next round's scales."""
        objective = self.objective
        labels, _, rest = self._divide_sums(total, step.round)
        plan = self._read_plan(model, forest, len(rest))
        # The sums of all of the plan's leaves: the count, and each score's gradient, Hessian and squared gradient.
        terms = plan.divide_sums(rest, objective.outputs)[0].sum(0).astype(np.float64)
        adjusted = objective.adjust(scales, labels, terms, step.round)
        forest = replace(forest, deviation=np.maximum(forest.deviation, adjusted.residual_scale))
        unexplained = objective.measure_unexplained(forest, adjusted, terms)
        evidence = None
        if self.settings.version > 1:
            evidence = float(read_tensors(model, {"evidence": ("float32", "1")}, {"1": 1}, WORK)["evidence"][0])
        grower = Grower(self.settings, self.features, objective.has_numbers, unexplained, step, evidence)
        return grower.grow(forest, plan, rest, scales.residual_scale), adjusted

    def _count_groups(self, labels: Int64, grid: Float32, counts: Int64, step: Step) -> Counted:
        """Return what a round's counts say about the linear part's terms."""
        cells = zip(self._counted, grid, counts, strict=True)
        ranges = {at: quantiles.find_range(edges, in_cells, step.min_group) for at, edges, in_cells in cells}
        found = {at: one for at, one in ranges.items() if one is not None}
        # The labels' counts are the number of the round's examples, their weight, and then those of the classes.
        return Counted(int(labels[0]), step.min_group, found, labels[2:].tolist())

    def count_columns(self, model: Model, total: Int64, step: Step) -> Counts | None:
        """Return the histograms of a table's number columns, or None if this round does not count on the grid."""
        if not self._is_counting(step.round):
            return None
        cells = zip(
            self._counted, self._read_work(model, step)[1], self._divide_sums(total, step.round)[1], strict=True
        )
        converted = (
            convert_cells(self.features[feature], edges, counts, max(step.min_group, limits.MIN_GROUP))
            for feature, edges, counts in cells
            if self.features[feature].column in self._number_columns
        )
        histograms = tuple(filter(None, converted))[: limits.MAX_HISTOGRAMS]
        return trim_counts(
            Counts(answers=max((histogram.total for histogram in histograms), default=1), histograms=histograms)
        )

    def _is_counting(self, round_number: int) -> bool:
        """Return whether a round counts values on the grid.

        The counts of late rounds are only for clients that were missing earlier, so they are left out if all rounds
        have the same examples.
        """
        is_repeated = self.has_same_examples and round_number > max(LINEAR_ROUNDS)
        return quantiles.is_counting(round_number) and not is_repeated

    def _divide_sums(self, sums: Int64, round_number: int) -> tuple[Int64, Int64, Int64]:
        """Return views of a round's three parts: the labels' counts, the grid's [features, cells], and the rest."""
        begin = self.objective.label_sums
        end = begin + len(self._counted) * self._cells * self._is_counting(round_number)
        return sums[:begin], sums[begin:end].reshape(-1, self._cells), sums[end:]

    def _read_terms(self, model: Model, step: Step, sums: Int64) -> LinearPart | None:
        """Return the terms whose products go into these sums, if this round learns the linear part."""
        if self._start is None or step.round not in LINEAR_ROUNDS:
            return None
        terms = read_linear_part(model, WORK + LINEAR, len(self.features), self.objective.outputs)
        require_valid(linear_code=terms is None or len(terms.code) <= self._start.count_room(sums))
        return terms

    def _read_work(self, model: Model, step: Step) -> tuple[Scales, Float32, Float32]:
        """Return a round's scales, grid and candidates: from the model, or their initial values in the first round."""
        sizes = {
            "K": self.objective.outputs,
            "1": 1,
            "Y": self.objective.labels,
            "X": len(self._counted),
            "G": self._cells,
        }
        sizes |= {"F": len(self.features), "C": self._cells // quantiles.CELLS_PER_CANDIDATE}
        if step.round == 1:
            grid = quantiles.make_first_grid([self.features[at] for at in self._counted], self._cells)
            candidates = np.full((sizes["F"], sizes["C"]), MAX_FLOAT, np.float32)
            # A bucket of a text has the single threshold 0, which asks whether it has any word.
            candidates[[one.is_word for one in self.features], 0] = 0
            return Scales(*(np.ones(sizes[axis], np.float32) for axis in "K1Y")), grid, candidates
        work = self._read_once(model, WORK, lambda: read_tensors(model, LAYOUT, sizes, WORK))
        require_valid(**{name: bool((work[name] > 0).all()) for name in Scales._fields})
        return Scales(*(work[name] for name in Scales._fields)), work["grid"], work["candidates"]

    def _compute_scores(self, walker: Walker, trees: int, cache: dict[str, Array] | None = None) -> Float64:
        """Return the scores [examples, outputs] of the bias, the linear part and the forest's first `trees` trees.

        `cache` has the scores of an earlier call, with their number of trees and a digest of these. If the digest still
        matches, only the further trees are walked. The cache is then updated.
        """
        forest = walker.kernels.forest
        values = walker.values
        done = int(cache["trees"]) if cache else 0
        if cache and done <= trees and cache["digest"].tobytes() == forest.hash_trees(done):
            scores: Float64 = cache["scores"].copy()
        else:
            scores = np.tile(forest.bias.astype(np.float64), (len(values), 1))
            done = 0
            if forest.linear is not None:
                for rows in self._cut_chunks(len(values)):
                    forest.linear.add_scores(values[rows], scores[rows])
        self._add_trees(walker, range(done, trees), scores)
        if cache is not None:
            cache.update(trees=np.array(trees), digest=np.frombuffer(forest.hash_trees(trees), np.uint8), scores=scores)
        return scores

    def _add_trees(self, walker: Walker, trees: range, scores: Float64) -> None:
        """Add some trees to the scores of all examples, in place."""
        for rows in self._cut_chunks(len(scores)):
            for begin in range(0, len(trees), CHUNK_TREES):
                walker.walk(trees[begin : begin + CHUNK_TREES], rows, scores[rows])

    def _cut_chunks(self, examples: int) -> Iterator[slice]:
        """Return slices of the examples, each with about `CHUNK_NUMBERS` features and terms, but 256 rows or more."""
        size = max(CHUNK_NUMBERS // (len(self.features) + count_terms(self.objective.outputs)), 256)
        return (slice(begin, begin + size) for begin in range(0, examples, size))
