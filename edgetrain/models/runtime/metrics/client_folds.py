"""Measure how a solved last layer does on new clients, by cross-validation over clients (ADR 61).

Such a layer is computed from sums over the examples. So the layer without a fold of clients needs no further training:
it follows from the total of all sums minus those of the fold. That fold's clients then test it.

The *features* are the output of the model's frozen layers. The *learner* computes the layer from the sums. A *naive
answer* needs no model: for a forecast it is an earlier reading, and for a table a copy of one input.
"""

import hashlib
from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

import numpy as np

from edgetrain.common.array_types import Array, Int64
from edgetrain.common.text.figures import counted
from edgetrain.common.text.names import listed
from edgetrain.contracts import SAMPLE_WEIGHT
from edgetrain.contracts.assessment import AnswerResults
from edgetrain.contracts.results import add_caveats
from edgetrain.contracts.single_examples import drop_examples
from edgetrain.federated.learners.base import Model, Step
from edgetrain.models.runtime.learners import load_learner, sum_examples
from edgetrain.models.runtime.metrics.assessing import assess_answers
from edgetrain.models.runtime.metrics.naive_answers import join_naive_answers, score_naive_answers
from edgetrain.models.runtime.stored_examples import name_beside
from edgetrain.models.runtime.training_program import TrainingProgram

FOLDS: Final = 5
#: A solved layer depends on neither the round nor the seed.
STEP: Final = Step(round=1, seed=0)


class FoldClient(NamedTuple):
    """A client's features and labels: those that it trains on, and those on which it is tested when it is left out."""

    # `y` has the training labels by the name of their tensor. The test examples may include training examples, because
    # a client that is left out trains nothing.
    x: Array
    y: Mapping[str, Array]
    test_x: Array
    test_labels: Array
    #: A regression's naive answers for `test_x`, by name.
    naive: Mapping[str, Array] = {}
    #: The sample weights of `test_x`, if the examples have any.
    test_weights: Array | None = None


def assess_folds(head: TrainingProgram, model: Model, clients: Sequence[FoldClient]) -> AnswerResults | None:
    """Return the results of all folds together, or None if fewer than two clients can be tested.

    A fold is not tested on a class that all other folds lack, because the run's real model has learned that class. Nor
    is it tested on copies of the other folds' training examples.

    Args:
        head: the program of the last layer, which takes features.
        model: the run's model.
        clients: each client's features and labels.
    """
    spec = head.spec
    has_classes = spec.kind == "classification"
    classes = [set(one.y[spec.y[0].name].tolist() if has_classes else ()) for one in clients]
    every_class = set[int]().union(*classes)
    folds = deal_clients(classes)
    sums = [_add_sums(head, model, [clients[number] for number in fold]) for fold in folds]
    total = np.sum(sums, axis=0)
    learner = load_learner(spec)
    # These layers are only measured, so they may use faster arithmetic whose last bits depend on the processor.
    learner.is_exact = False
    labels: list[Array] = []
    answers: list[Array] = []
    weights: list[Array] = []
    # For each tested example, the position of its client, which is its source.
    owners: list[int] = []
    naive: list[dict[str, Array]] = []
    hashes = [_hash_features(one.x) for one in clients]
    copies = 0
    for fold, fold_sums in zip(folds, sums, strict=True):
        layer = learner.compute_next_model(model, total - fold_sums, STEP)
        learned = {label for number, of_client in enumerate(classes) if number not in fold for label in of_client}
        unlearned = sorted(every_class - learned)
        trained = {key for number, of_client in enumerate(hashes) if number not in fold for key in of_client}
        for number in fold:
            client = clients[number]
            rows = np.flatnonzero([key not in trained for key in _hash_features(client.test_x)])
            copies += len(client.test_x) - len(rows)
            if unlearned:
                rows = rows[~np.isin(client.test_labels[rows], unlearned)]
            labels.append(client.test_labels[rows])
            answers.append(head.infer(layer, client.test_x)[rows])
            naive.append({name: one[rows] for name, one in client.naive.items()})
            weights += [] if client.test_weights is None else [client.test_weights[rows]]
            owners += [number] * len(rows)
    if len({*owners}) <= 1:
        return None
    # The empty mapping means that no metrics were measured beforehand. `spec.score` is the metric by which the task's
    # models are compared.
    beside = name_beside(np.concatenate(weights) if weights else None)
    assessment = assess_answers(
        spec, {}, np.concatenate(labels), np.concatenate(answers), clients=owners, beside=beside
    )
    metric = spec.score
    naive_errors = score_naive_answers(
        spec, metric, join_naive_answers(naive), np.concatenate(labels), beside.get(SAMPLE_WEIGHT)
    )
    # `drop_examples` clears the fields that show single examples.
    assessment = drop_examples(assessment.model_copy(update={"metric": metric, "naive": naive_errors}))
    if untested := {spec.labels[label] for label in every_class} - assessment.list_tested_classes():
        assessment = add_caveats(
            assessment, [f"This leaves out {listed(sorted(untested))}, which too few clients have."]
        )
    if copies:
        assessment = add_caveats(
            assessment, [f"This leaves out {counted(copies, 'example')} that another client has, too."]
        )
    # An assessment has more fields than `AnswerResults`, and only the common ones are kept.
    return AnswerResults(**assessment.model_dump(include={*AnswerResults.model_fields}))


def deal_clients(classes: Sequence[set[int]]) -> list[list[int]]:
    """Divide clients into folds, so that those with a rare class are in different ones.

    `classes` has each client's classes. The result has the clients' positions in each fold.
    """
    holders = Counter(label for client_classes in classes for label in client_classes)
    # Sort the clients by their rarest classes, and deal them out in turn, so that neighbours land in different folds. A
    # class that only one client has is ignored, because it cannot be spread.
    rarest_first = [
        sorted((holders[label], label) for label in client_classes if holders[label] > 1) for client_classes in classes
    ]
    order = sorted(range(len(classes)), key=rarest_first.__getitem__)
    return [order[first::FOLDS] for first in range(min(FOLDS, len(order)))]


def _hash_features(x: Array) -> list[bytes]:
    return [hashlib.sha256(row.tobytes()).digest() for row in x]


def _add_sums(head: TrainingProgram, model: Model, clients: Sequence[FoldClient]) -> Int64:
    """Return the learner's sums over the training examples of these clients."""
    x = np.concatenate([one.x for one in clients])
    y = {name: np.concatenate([one.y[name] for one in clients]) for name in clients[0].y}
    found = sum_examples(head, model, x, y, STEP)
    assert found is not None, "there is no deadline"  # noqa: S101
    return found.sums
