"""The learner of regressions, which joins the other modules of this package (docs/adr/0074).

Each client sends the counts of its rows and the derivatives of its likelihood (`Totals`). From their sum, the server
takes one step of Newton's method (`newton.py`). A model has three groups of tensors: a forest without splits, which
answers; the `Fit`, with the coefficients; and the `WORK` tensors of the `Search`.
"""

from collections.abc import Mapping
from dataclasses import replace
from functools import partial
from typing import Any, Final

import numpy as np

from edgetrain.common.array_types import Array, Float32, Float64, Int64
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.learners import Regression
from edgetrain.errors import DataInvalid, TaskInvalid
from edgetrain.federated.learners.base import WORK, Batch, BatchSums, Model, Step
from edgetrain.federated.learners.linear.algebra import multiply
from edgetrain.federated.learners.linear.products import MAX_LIMB
from edgetrain.federated.learners.regression.design import Design, restore_decimals
from edgetrain.federated.learners.regression.fit import HIDDEN, Fit, State, Status
from edgetrain.federated.learners.regression.likelihoods import Family, differentiate, guess_rates, sum_influences
from edgetrain.federated.learners.regression.newton import Newton, Progress, Search
from edgetrain.federated.learners.regression.totals import MAX_SUM, Totals, count_bits, count_people
from edgetrain.federated.learners.trees.arithmetic import to_float32
from edgetrain.federated.learners.trees.features import encode_features
from edgetrain.federated.learners.trees.forest import Forest, read_tensors
from edgetrain.federated.learners.trees.serving import ForestLearner

#: The most weights: terms times scores. An update then has 17 MB.
MAX_WEIGHTS: Final = 600
#: The largest label. The sums have room for the squares of ten million of these.
MAX_LABEL: Final = 1e12
#: The `WORK` tensors, each with its type and a letter for each axis: terms (D), scores (K) and figures (S).
LAYOUT: Final = {"weights": ("float64", "DK"), "previous": ("float64", "DK"), "progress": ("float64", "S")}
#: What a client caches besides the fields of `Totals` that do not depend on the model.
ROWS: Final = ("terms", "y", "counted", "starts")


class RegressionLearner(ForestLearner):
    """Least squares, logistic and Poisson's regression, and Cox's model with a stratum for each client."""

    max_term = MAX_LIMB
    # Most fits end after five to ten rounds. Separation takes about 25 to show.
    rounds = 50
    takes_whole_clients = True

    def __init__(self, spec: TaskSpec, settings: Mapping[str, Any]) -> None:
        self.settings = Regression(**settings)
        self.family = _choose_family(spec, self.settings)
        super().__init__(spec)
        self.design = Design(spec, self.objective.outputs, marks_gaps=self.settings.gaps == "mark")
        self._newton = Newton(self.design, self.family, self.settings.robust)
        terms = len(self.design.terms)
        scores = self.objective.outputs
        if terms * scores > MAX_WEIGHTS:
            raise TaskInvalid(
                f"task {spec.task!r} would have {terms * scores:,} coefficients, one for each number and category"
                f"{' and class' if scores > 1 else ''}: expected at most {MAX_WEIGHTS} for a regression; "
                "leave columns out, or use trees"
            )
        self._sizes = max(self.objective.labels, 2), len(self.features), terms, scores
        self.sums = len(Totals.make_zeros(*self._sizes).to_sums())

    def make_initial_model(self) -> dict[str, Array]:
        """Return the model whose scores are 0, and which has no estimate."""
        fit = Fit.make_empty(*self._sizes)
        return self._make_model(fit, fit.estimate, np.zeros(len(fit.estimate)))

    def read_fit(self, model: Model) -> Fit:
        """Return a model's coefficients, after checking its tensors (`Fit.read`)."""
        return Fit.read(model, *self._sizes)

    def infer(self, model: Model, x: Float32, cache: dict[str, Array] | None = None) -> Float32:  # noqa: ARG002
        """Return [examples, labels]: a logit for each class, the number, or the hazard ratio."""
        scores = np.zeros((len(x), self.objective.outputs))
        if (linear := self.read_forest(model).linear) is not None:
            linear.add_scores(encode_features(self.features, x), scores)
        return self.objective.answer(to_float32(scores))

    def compute_sums(self, model: Model, batch: Batch, step: Step) -> BatchSums:
        """Return the sums over all of a client's rows. Rows with the weight 0 count nowhere."""
        if not batch.cache:
            batch.cache.update(self._prepare(batch))
        rows = batch.cache
        counts: dict[str, Any] = {name: one for name, one in rows.items() if name not in ROWS}
        totals = replace(Totals.make_zeros(*self._sizes), **counts)
        if step.round == 1 or not totals.used:
            return BatchSums(totals.to_sums())
        fit = self.read_fit(model)
        counted = rows["counted"]
        if self.family == "logistic":
            counted = counted * (fit.classes > 0)[rows["y"].astype(np.intp)]
        search = self._read_search(model)
        compute = guess_rates if self._newton.is_guessing(search) else partial(differentiate, self.family)
        # A step that was far too long overflows. The server is told so, and halves it.
        with np.errstate(over="ignore", invalid="ignore", divide="ignore"):
            found = compute(rows["terms"], rows["y"], counted, search.weights)
            derivatives = {name: getattr(found, name) for name in ("loss", "pearson", "gradient", "information")}
            if fit.summary.is_robust:
                derivatives["influences"] = sum_influences(found, rows["starts"], len(counted))
        if not all((np.abs(one) < MAX_SUM).all() for one in derivatives.values()):
            return BatchSums(replace(totals, overflows=1).to_sums())
        # A task for counts is measured by its squared error, which this loss is not.
        loss = None if self.family == "poisson" else found.loss / float(totals.weight)
        return BatchSums(replace(totals, **derivatives).to_sums(), loss)

    def _prepare(self, batch: Batch) -> dict[str, Array]:
        """Return the terms, labels and weights of the used rows in the order of their sources, and their counts."""
        counted = np.ones(len(batch.x)) if batch.weights is None else batch.weights.astype(np.float64)
        values = encode_features(self.features, batch.x)
        gaps = self.design.find_gaps(values) & (counted > 0)[:, None]
        rows = np.flatnonzero((counted > 0) & self.design.find_usable(gaps))
        starts = np.arange(len(rows))
        if batch.sources is not None:
            rows = rows[np.argsort(batch.sources[rows], kind="stable")]
            starts = np.unique(batch.sources[rows], return_index=True)[1]
            starts.sort()
        y = restore_decimals(batch.y.reshape(-1)[rows])
        self._check_labels(y)
        if self.family == "logistic":
            classes = y.astype(np.intp)
        else:
            classes = ~np.signbit(y) if self.family == "cox" else y != 0
        values = values[rows]
        terms = self.design.compute_terms(values)
        people = starts if self.settings.small_groups == "sources" else np.arange(len(rows))
        is_class = classes == np.arange(self._sizes[0])[:, None]
        has_term = terms != 0
        counts = {
            "rows": np.count_nonzero(counted > 0),
            "used": len(rows),
            "sources": len(starts),
            "weight": counted[rows].sum(),
            "weighted": np.count_nonzero(counted[rows] != 1),
            # The times of Cox's model do not leave the client.
            "label": 0 if self.family == "cox" else counted[rows] @ y,
            "classes": is_class.sum(1),
            "gaps": gaps.sum(0),
            "values": terms.sum(1),
            "squares": np.einsum("tr,tr->t", terms, terms),
            "class_people": count_people(is_class, people),
            "term_people": np.append(count_people(has_term, people), count_people(~has_term, people)),
            "bits": count_bits(values, people),
        }
        named = {name: np.asarray(one, np.float64) for name, one in counts.items()}
        return named | dict(zip(ROWS, (terms, y, counted[rows], starts), strict=True))

    def _check_labels(self, y: Float64) -> None:
        """Raise `DataInvalid` for labels that the family or the sums cannot take."""
        if self.family == "poisson" and (y < 0).any():
            raise DataInvalid("a label is negative: expected counts; or remove `counts=True` from the task's file")
        if self.family != "cox" and (np.abs(y) > MAX_LABEL).any():
            raise DataInvalid(
                f"a label is above {MAX_LABEL:.0e}: expected smaller ones for a regression; change the unit"
            )

    def compute_next_model(self, model: Model, total: Int64, step: Step) -> dict[str, Array]:
        """Return the model after one step of Newton's method, or in a run's first round that of the intercept."""
        totals = Totals.make_zeros(*self._sizes).read(total)
        with np.errstate(all="ignore"):  # false totals may overflow, and all results are limited
            if step.round == 1:
                fit, search = self._newton.start(self.read_fit(model), totals, step)
            else:
                fit, search = self._newton.advance(self.read_fit(model), self._read_search(model), totals, step)
            # The mean of a term without an estimate may rest on a small group.
            has_weight = np.isin(fit.state, (State.ESTIMATED, State.SEPARATED)).any(1)
            means = np.where(has_weight, np.clip(totals.values / max(totals.used, 1), -MAX_LABEL, MAX_LABEL), 0)
        work = {"weights": search.weights, "previous": search.previous, "progress": np.nan_to_num(search.progress)}
        tensors = {WORK + name: np.asarray(one, np.float64) for name, one in work.items()}
        return self._make_model(fit, search.weights, means) | tensors

    def has_finished(self, model: Model, step: Step) -> bool:  # noqa: ARG002
        """Return whether the fit has converged, or cannot."""
        return self.read_fit(model).summary.status != Status.UNFINISHED

    def check_result(self, model: Model, step: Step) -> None:
        """Raise `DataInvalid` if the round had too few rows for any coefficient."""
        fit = self.read_fit(model)
        if fit.summary.status != Status.TOO_FEW:
            return
        least = step.min_group
        needed = {"logistic": "rows in each of two classes", "cox": "events"}.get(self.family, "labels other than 0")
        remedy = "add rows, or leave columns out"
        if fit.summary.left_out:
            worst = np.where(fit.gaps == HIDDEN, 1, fit.gaps).argmax()
            remedy = (
                f"rows with a gap are left out, and most gaps are in {self.features[worst].column}: leave that column "
                'out, or set `gaps="mark"` in the task\'s file'
            )
        raise DataInvalid(
            f"round {step.round} has too few rows for a regression: expected at least {2 * least}, and {least} more "
            f"than coefficients, with {least} {needed} and {least} different sources; {remedy}"
        )

    def _read_search(self, model: Model) -> Search:
        sizes = {"D": self._sizes[2], "K": self._sizes[3], "S": len(Progress._fields)}
        work = read_tensors(model, LAYOUT, sizes, WORK)
        return Search(work["weights"], work["previous"], Progress(*work["progress"].tolist()))

    def _make_model(self, fit: Fit, weights: Float64, means: Float64) -> dict[str, Array]:
        """Return the published tensors. `means` has the mean of each term with a weight."""
        if self.family == "cox":  # the average row has the hazard ratio 1
            weights = np.concatenate([-multiply(means[1:, None], weights[1:]), weights[1:]])
        forest = Forest.make_empty(self.features, self.objective.outputs)
        return replace(forest, linear=self.design.make_linear_part(weights, means)).to_tensors() | fit.to_tensors()


def _choose_family(spec: TaskSpec, settings: Regression) -> Family:
    """Return the family for the task's labels, or raise `TaskInvalid` if no regression suits the task."""
    where = f"task {spec.task!r}"
    is_table = len(spec.x.shape) == 1 and len(spec.y) == 1 and not spec.steps
    if spec.kind in ("multilabel", "detection") or not is_table or spec.y[0].size != 1:
        raise TaskInvalid(
            f"{where}: a regression expects a table's rows, each with one class or one number: "
            "make a task for each label column, or use trees or a network"
        )
    if spec.class_weight is not None:
        raise TaskInvalid(f"{where}: `class_weight` would distort a regression's odds: use `class_thresholds` instead")
    if settings.counts and spec.kind != "regression":
        raise TaskInvalid(f"{where}: `counts=True` is for a label with numbers: remove it")
    if spec.kind == "regression":
        return "poisson" if settings.counts else "least_squares"
    return "cox" if spec.kind == "survival" else "logistic"
