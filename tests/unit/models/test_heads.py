"""The labels, the measurement, the verdict and the answers of a model with several heads, without Keras."""

import io
import json

import numpy as np
import pandas as pd
import pytest
from scipy.special import expit, softmax
from sklearn.metrics import accuracy_score, f1_score, mean_absolute_error, roc_auc_score

import edgetrain
from edgetrain.cli.commands.predict import make_document
from edgetrain.contracts import ClientSettings, Lineage, TaskSpec, TensorSpec
from edgetrain.contracts.heads import Head
from edgetrain.contracts.predictions import PredictionsReply
from edgetrain.datasets.tables.frames import convert_labels
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.federated.protocol.features import list_program_features
from edgetrain.inputs.arrays.head_labels import convert_given_labels, expand_class_numbers
from edgetrain.inputs.tables.examples import Form
from edgetrain.inputs.tables.table import table_of_frame
from edgetrain.models.evaluation.verdicts import verdict_of
from edgetrain.models.inference.answers import Answers, parse_answers
from edgetrain.models.inference.interfaces import describe_interface
from edgetrain.models.runtime.metrics import evaluation
from edgetrain.models.runtime.metrics.assessing import assess_answers
from edgetrain.models.runtime.metrics.tallies import assess_tally, metrics_of, tally_answers
from edgetrain.predicting.predictions import Predictions, join_predictions
from edgetrain.server.reports.verdict import how_good
from tests.helpers.heads import TEAMS, make_tickets

HEADS = (
    Head(name="urgent", kind="classification", shape=(1,), labels=("0", "1"), metrics={"urgent_auc_score": "auc"}),
    Head(
        name="team",
        kind="classification",
        shape=(3,),
        labels=TEAMS,
        are_probabilities=True,
        is_sparse=True,
        metrics={"team_accuracy_share": "accuracy", "team_f1_score": "f1_score"},
    ),
    Head(name="hours", kind="regression", shape=(1,), labels=("hours",), metrics={"hours_mae_error": "mae"}),
)
SPEC = TaskSpec(
    task="tickets",
    title="Tickets",
    model="model",
    program_batch=20,
    x=TensorSpec(name="x", shape=(4,)),
    y=(TensorSpec(name="y", shape=(5,)),),
    weights=(),
    labels=("urgent", *(f"team_{name}" for name in TEAMS), "hours"),
    kind="regression",
    loss="own",
    metrics=tuple(name for head in HEADS for name in head.metrics),
    client=ClientSettings(),
    heads=HEADS,
)
X, Y = make_tickets(300, seed=0)
ROWS = np.column_stack([Y["urgent"], np.eye(3)[Y["team"]], Y["hours"]]).astype(np.float32)
NOISY = X + np.random.default_rng(1).normal(0, 0.5, X.shape).astype(np.float32)
#: The third head is worse than a constant.
OUTPUTS = np.column_stack([NOISY[:, 0], softmax(3 * NOISY[:, 1:], 1), 2 + X[:, 3]]).astype(np.float32)
NAMES = np.array(TEAMS)[Y["team"]]


def convert(y):
    return expand_class_numbers("data", convert_given_labels("data", y, HEADS, len(X), convert_labels), HEADS)


@pytest.mark.parametrize(
    "y",
    [
        dict(reversed(Y.items())),
        {**Y, "team": NAMES},
        [*Y.values()],
        (Y["urgent"][:, None], np.eye(3)[Y["team"]], Y["hours"].tolist()),
        pd.DataFrame({"hours": Y["hours"], "team": NAMES, "urgent": Y["urgent"] == 1}),
        np.column_stack([*Y.values()]),
        ROWS,
        ROWS.tolist(),
    ],
)
def test_every_form_of_labels_gives_the_same_rows(y):
    np.testing.assert_array_equal(convert(y), ROWS)


@pytest.mark.parametrize(
    ("y", "message"),
    [
        ({"urgent": Y["urgent"]}, "y has urgent: expected labels for each of the model's outputs: urgent, team, hours"),
        ({**Y, "cost": Y["hours"]}, "y has urgent, team, hours, cost: expected"),
        ([Y["urgent"], Y["team"]], "y has 2 arrays"),
        ({**Y, "team": Y["team"] + 1}, r"head team, sample \d+ has label 3"),
        ({**Y, "urgent": Y["urgent"] + 1}, r"head urgent, sample \d+ has label 2: expected 0 to 1"),
        ({**Y, "hours": Y["hours"][1:]}, r"head hours: y has the shape \[299\]: expected \[300, 1\]"),
        ({**Y, "team": np.full((300, 3), 1 / 3)}, "head team, sample 0: .* because its loss is sparse"),
        (ROWS[:, :4], "all in 5 columns of numbers, or 3 with class numbers"),
    ],
)
def test_wrong_labels_are_refused_by_their_head(y, message):
    with pytest.raises(DataFileInvalid, match=message):
        convert(y)


def test_a_table_has_a_column_for_each_head_or_for_each_label():
    form = Form("regression", SPEC.labels, SPEC.labels, None, HEADS)
    by_head = pd.DataFrame({"hours": Y["hours"], "team": NAMES, "urgent": Y["urgent"]})
    by_head.loc[0, "hours"] = by_head.loc[1, "team"] = None
    for frame in (by_head, pd.DataFrame(ROWS[2:], columns=SPEC.labels)):
        _, y, _, places = form.extract_labels(table_of_frame("data", frame))
        np.testing.assert_array_equal(y, ROWS[2:])
        assert sorted(places) == [*range(frame.shape[1])]
    with pytest.raises(DataFileInvalid, match="there is no column team: expected one for each output"):
        form.extract_labels(table_of_frame("data", by_head.drop(columns="team")))


def test_labels_by_head_need_a_model_with_heads():
    with pytest.raises(DataFileInvalid, match="y has labels by output: expected one array"):
        convert_given_labels("data", Y, (), len(X), convert_labels)


@pytest.mark.parametrize("y", [Y, (*Y.values(),)])
def test_a_partition_keeps_each_head_with_its_example(y):
    parts = edgetrain.partition({"row": X}, y, clients=3)
    assert sum(len(x["row"]) for x, _ in parts.values()) == len(X)
    for x, own in parts.values():
        assert type(own) is type(y)
        urgent, team, _ = own.values() if isinstance(own, dict) else own
        assert np.array_equal(urgent, x["row"][:, 0] > 0)
        assert np.array_equal(team, x["row"][:, 1:].argmax(1))


def test_a_partition_names_a_head_with_too_few_labels():
    with pytest.raises(UsageError, match=r"x has 300 examples, and y\['team'\] 5"):
        edgetrain.partition(X, {**Y, "team": Y["team"][:5]}, clients=3)


def test_the_task_names_its_heads_and_requires_them():
    stored = json.loads(SPEC.model_dump_json())
    assert [head["name"] for head in stored["heads"]] == [head.name for head in SPEC.heads]
    assert TaskSpec.model_validate(stored) == SPEC
    assert list_program_features(SPEC) == ("task_format_2", "heads")


def test_each_head_has_its_metrics_also_from_the_sum_of_tallies():
    chosen = OUTPUTS[:, 1:4].argmax(1)
    wanted = {
        "urgent_auc_score": roc_auc_score(Y["urgent"], OUTPUTS[:, 0]),
        "team_accuracy_share": accuracy_score(Y["team"], chosen),
        "team_f1_score": f1_score(Y["team"], chosen, average="macro"),
        "hours_mae_error": mean_absolute_error(Y["hours"], OUTPUTS[:, 4]),
    }
    assert evaluation.scores_of(SPEC, OUTPUTS, ROWS) == pytest.approx(wanted)
    pieces = [evaluation.Tested(ROWS[rows], OUTPUTS[rows], None, 1.0) for rows in (slice(100), slice(100, None))]
    total = sum(tally_answers(SPEC, [piece], len(piece.labels)) for piece in pieces)
    assert metrics_of(SPEC, total) == pytest.approx({"loss": 1, **wanted}, abs=1e-3)
    reported = assess_tally(SPEC, total)
    measured = assess_answers(SPEC, wanted, ROWS, OUTPUTS)
    assert reported.heads["team"].classes == measured.heads["team"].classes
    assert reported.heads["urgent"].baseline == measured.heads["urgent"].baseline
    assert reported.heads["hours"].numbers["hours"].deviation == pytest.approx(Y["hours"].std())


def test_each_head_is_judged_against_its_own_constant_answer():
    found = assess_answers(SPEC, {}, ROWS, OUTPUTS)
    lineage = Lineage.model_validate_json(Lineage().with_results(found).model_dump_json())
    verdict = verdict_of({"loss": 1.0}, lineage.results, is_federated=True)
    assert {name: head.is_poor for name, head in verdict.heads.items()} == {
        "urgent": False,
        "team": False,
        "hours": True,
    }
    assert verdict.is_poor
    assert verdict.warning.startswith('Warning: head "hours" is no better than the best constant answer')
    right = accuracy_score(Y["team"], OUTPUTS[:, 1:4].argmax(1))
    commonest = TEAMS[np.bincount(Y["team"]).argmax()]
    assert f'Head "team": its accuracy is {100 * right:.1f} %' in str(verdict)
    assert f'always answering "{commonest}"' in verdict.heads["team"].summary
    assert "<h3>Head team</h3>" in how_good(verdict)


def test_a_reply_has_each_head_and_the_row_of_all_outputs():
    interface = describe_interface(SPEC)
    reply = Answers(interface, OUTPUTS[:2].astype(float)).reply()
    first = PredictionsReply.model_validate(reply).predictions[0]
    assert [*first.values.values()] == pytest.approx(OUTPUTS[0])
    assert first.heads["urgent"].probabilities["1"] == pytest.approx(expit(OUTPUTS[0, 0]))
    assert first.heads["team"].label == TEAMS[OUTPUTS[0, 1:4].argmax()]
    assert first.heads["hours"].values == {"hours": pytest.approx(OUTPUTS[0, 4])}
    np.testing.assert_allclose(parse_answers(interface, reply["predictions"]).values, OUTPUTS[:2], rtol=1e-6)


def test_predictions_have_each_head_in_arrays_tables_and_json():
    batch = Predictions(SPEC.labels, OUTPUTS.astype(float), None, np.arange(300), (), kind="regression", outputs=HEADS)
    found = join_predictions([batch])
    teams = np.array(TEAMS)[OUTPUTS[:, 1:4].argmax(1)]
    assert found["team"].tolist() == teams.tolist()
    assert np.asarray(found)[0].tolist() == [OUTPUTS[0, 0] > 0, teams[0], OUTPUTS[0, 4]]
    frame = found.to_frame()
    assert [*frame][:3] == ["urgent_prediction", "urgent_probability_0", "urgent_probability_1"]
    np.testing.assert_allclose(frame["hours_prediction"], OUTPUTS[:, 4])
    found.write(file := io.StringIO())
    table = pd.read_csv(io.StringIO(file.getvalue()))
    assert [*table] == ["line", "urgent_prediction", "urgent", "team_prediction", *SPEC.labels[1:]]
    np.testing.assert_allclose(table["urgent"], expit(OUTPUTS[:, 0]), atol=1e-6)
    assert table["team_prediction"].tolist() == [*make_document(found).heads["team"].classes] == [*teams]
    with pytest.raises(KeyError, match="no head 'teams': expected urgent, team, hours"):
        found["teams"]
