"""Tasks and data as Python programs pass them."""

import re
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import edgetrain
from edgetrain.arguments.given import gather_arguments
from edgetrain.arguments.opening import task_and_data
from edgetrain.common.reporter import SILENT
from edgetrain.errors import EdgetrainError

X = (np.arange(20 * 64).reshape(20, 64) % 17 / 17).astype(np.float32)
Y = np.arange(20) % 10
TABLE = pd.DataFrame(X, columns=[f"p{number}" for number in range(64)]).assign(label=Y)
HALVES = {"a": (X[:10], Y[:10]), "b": (X[10:], Y[10:])}


def read(data, task="digits", **more):
    """Return the parts' clients, whether they are for testing, and their numbers."""
    with task_and_data(gather_arguments(task=task, data=data, **more), SILENT) as (_, source):
        return [(part.client, part.held_out, part.x[:].ravel().tolist(), part.y.tolist()) for part in source]


@pytest.mark.parametrize(
    ("data", "more"),
    [
        ({"b": [X[10:].tolist(), Y[10:].tolist()], "a": (X[:10].astype(float), np.eye(10)[Y[:10]])}, {}),
        ({"a": TABLE[:10], "b": TABLE[10:].iloc[:, ::-1]}, {}),
        ({"a": (TABLE.drop(columns="label")[:10], TABLE["label"][:10]), "b": TABLE[10:]}, {}),
        (
            TABLE.rename(columns={"label": "digit"}).assign(site=[*"a" * 10, *"b" * 10]),
            {"client_column": "site", "label_column": "digit"},
        ),
    ],
)
def test_every_form_gives_the_same_examples(data, more):
    assert read(data, **more) == read(HALVES)


@pytest.mark.parametrize("kind", ["npz", "csv"])
def test_a_folder_is_read_by_its_files(tmp_path, kind):
    for name, rows in (("a", slice(10)), ("b", slice(10, 20))):
        if kind == "npz":
            np.savez(tmp_path / name, x=X[rows], y=Y[rows])
        else:
            TABLE[rows].to_csv(tmp_path / f"{name}.csv", index=False)
    assert read(tmp_path) == read(str(tmp_path)) == read(edgetrain.DataOptions(**{kind: str(tmp_path)})) == read(HALVES)
    assert read(tmp_path, test=(X, Y)) == read(HALVES, test=(X, Y))


def test_with_a_test_set_clients_train_on_all_their_examples():
    parts = read(list(HALVES.values()), test=(X[:3], Y[:3]))
    assert [(client, tested, len(y)) for client, tested, _, y in parts] == [
        ("client-000", False, 10),
        ("client-001", False, 10),
        ("", True, 3),
    ]


@pytest.mark.parametrize("data", [(X, Y), TABLE])
def test_data_without_owners_are_divided(data):
    assert {client for client, *_ in read(data, clients=3, alpha=9)} == {"client-000", "client-001", "client-002"}


def test_columns_keep_the_order_of_the_earlier_data():
    order = tuple(TABLE.columns[:64])
    turned = {"a": TABLE[:10].iloc[:, ::-1], "b": TABLE[10:]}
    assert read(turned, test=TABLE.iloc[:, ::-1], earlier_columns=lambda _: order) == read(HALVES, test=(X, Y))


@pytest.mark.parametrize(
    ("given", "words"),
    [
        ({"data": 5}, 'data is int: expected data={"north": (x1, y1)'),
        ({"data": {}}, "data is empty"),
        ({"data": {"a": X}}, "client a is ndarray: expected (x, y)"),
        ({"data": {"a": ([[1], [1, 2]], [0, 1])}}, "client a: x is not an array"),
        ({"data": {"a": (X, Y[1:])}}, "client a: 20 samples in x, 19 labels"),
        ({"data": HALVES, "clients": 3}, "clients= cannot be combined with data that are divided"),
        ({"data": HALVES, "test": X}, "test is ndarray: expected (x, y)"),
        ({"data": None, "test": (X, Y)}, "which have their own test set"),
        ({"data": "nowhere"}, "data is nowhere, which is not a table or a folder"),
        ({"data": {"a": TABLE}, "label_column": "kind"}, "client a has no column 'kind': expected label_column="),
        ({"data": {"a": TABLE, "b": TABLE.drop(columns="p3")}}, "client b has the columns"),
        ({"data": {"a": TABLE.assign(p0="x")}}, "column 'p0' has the type"),
        ({"data": {"a": TABLE.assign(p0=[0, 0, None] + [0] * 17)}}, "column 'p0' has no value in row 2"),
        ({"data": TABLE, "client_column": "site"}, "client_column is 'site'"),
        ({"data": HALVES, "name": "mine"}, "name= cannot be combined with a task"),
        ({"data": HALVES, "task": 5}, "the task is int: expected a name"),
        ({"data": HALVES, "task": Path("tiny.py")}, "tiny.py does not exist"),
    ],
)
def test_a_wrong_argument_gets_a_sentence(given, words):
    with pytest.raises(EdgetrainError, match=re.escape(words)):
        read(**given)


def test_data_without_their_name_get_a_right_call():
    with pytest.raises(EdgetrainError, match=re.escape("expected simulate(keras_model, data=(x, y))")):
        edgetrain.simulate("digits", X, Y)
