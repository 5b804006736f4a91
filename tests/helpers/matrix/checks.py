"""What has to hold for a trained cell."""

import numpy as np
import pytest
from sklearn.metrics import r2_score

from edgetrain import Predictions
from edgetrain.documents.runs import RunDocument
from edgetrain.models.detection.suppression import overlaps
from tests.helpers.matrix.cells import Cell
from tests.helpers.matrix.data import CLIENTS
from tests.helpers.matrix.options import EPSILON

#: Without learning, the accuracy is 0.5, and the other scores are 0.
MIN_ACCURACY = 0.9
MIN_R2 = 0.5
MIN_FOUND = 0.5


def check_run(cell: Cell, run: RunDocument) -> None:
    """Check that all clients have trained in the cell's place, and with its protection."""
    kind = "lambda" if cell.place == "simulation" else cell.place
    # A site's new policy requires masks, also with noise.
    is_masked = cell.protection == "masks" or (cell.place == "site" and cell.has_noise)
    for played in run.rounds:
        assert [update.kind for update in played.updates] == [kind] * len(CLIENTS), played.refused
        assert bool(played.number_format.masked_bytes) == is_masked
    spent = {"example_noise": run.rounds[-1].example_epsilon, "client_noise": run.rounds[-1].epsilon}
    for protection, epsilon in spent.items():
        assert 0 < epsilon <= EPSILON if protection == cell.protection else epsilon is None


def check_learned(cell: Cell, answers: Predictions, truth: np.ndarray) -> None:
    """Check the answers for examples that no client has."""
    if cell.kind == "boxes":
        assert np.mean([is_found(*pair) for pair in zip(answers.objects, truth, strict=True)]) >= MIN_FOUND
    elif cell.target == "classes":
        assert np.mean(np.array(answers.classes) == truth) >= MIN_ACCURACY
    else:
        assert r2_score(truth, answers.values) >= MIN_R2


def is_found(objects, truth: np.ndarray) -> bool:
    """Return whether an image's best object is in the right place."""
    if not objects:
        return False
    _, _, *box = objects[0].row()
    return overlaps(np.array([box]), truth[None]).item() >= 0.5


def check_same_answers(cell: Cell, documents: list[dict], expected: Predictions) -> None:
    """Check that the answers of a device or the API are those of `edgetrain predict`."""
    assert len(documents) == len(expected.values)
    for at, document in enumerate(documents):
        if cell.kind == "boxes":
            rows = [[expected.labels.index(one["label"]), one["score"], *one["box"]] for one in document["objects"]]
            assert rows == [pytest.approx(one.row(), abs=1e-3) for one in expected.objects[at]]
            continue
        values = document["probabilities" if cell.target == "classes" else "values"]
        assert values == pytest.approx(dict(zip(expected.labels, expected.values[at], strict=True)), rel=1e-5, abs=1e-4)
        if cell.target == "classes":
            assert document["label"] == expected.classes[at]
        if expected.starts is not None:
            assert (document["start"], document["end"]) == (expected.starts[at], expected.ends[at])
