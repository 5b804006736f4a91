"""`edgetrain.partition`."""

import numpy as np
import pandas as pd
import pytest

import edgetrain
from edgetrain.errors import UsageError

X = np.arange(600)[:, None]
Y = np.arange(600) % 10


@pytest.mark.parametrize("method", ["dirichlet", "iid", "shards"])
def test_every_example_goes_to_one_client_with_its_label(method):
    parts = edgetrain.partition(X, Y, 30, method)
    x, y = (np.concatenate(arrays) for arrays in zip(*parts.values(), strict=True))
    assert (len(parts), sorted(x[:, 0])) == (30, list(range(600)))
    assert np.array_equal(x[:, 0] % 10, y)
    again, other = (edgetrain.partition(X, Y, 30, method, seed=seed)["client-000"][0].tolist() for seed in (0, 1))
    assert again == parts["client-000"][0].tolist() != other


def test_the_methods_differ_in_the_classes_of_a_client():
    def classes(**how):
        return [len(set(y)) for _, y in edgetrain.partition(X, Y, 10, **how).values()]

    assert classes(method="iid") == [10] * 10
    assert max(classes(method="shards")) == 2
    assert classes(method="shards", shards_per_client=1) == [1] * 10
    assert np.mean(classes(alpha=0.05)) < 5 < 9 < np.mean(classes(alpha=100))


@pytest.mark.parametrize("labels", [np.eye(10)[Y], Y.astype(float), Y.astype(str), Y[:, None], Y.tolist()])
def test_classes_in_any_form_are_classes(labels):
    assert {
        len(set(x[:, 0] % 10)) for x, _ in edgetrain.partition(X, labels, 10, "shards", shards_per_client=1).values()
    } == {1}


def test_tables_stay_tables():
    x, y = edgetrain.partition(pd.DataFrame({"a": X[:, 0]}, index=X[::-1, 0]), pd.Series(Y).map(str), 3)["client-001"]
    assert (x["a"] % 10).map(str).tolist() == y.tolist()


@pytest.mark.parametrize(
    ("wrong", "words"),
    [
        ({"method": "noniid"}, "method is 'noniid': expected dirichlet, iid or shards, as in edgetrain.partition"),
        ({"method": "iid", "alpha": 1}, 'alpha is for method="dirichlet"'),
        ({"alpha": 0}, "alpha is 0: expected a positive number, as in"),
        ({"alpha": "1"}, "alpha is '1'"),
        ({"clients": 301}, "expected 1 to 300"),
        ({"clients": 2.5}, "clients is 2.5: expected a whole number"),
        ({"method": "shards", "shards_per_client": 0}, "shards per client is 0"),
        ({"y": Y[1:]}, "expected a label for each example"),
    ],
)
def test_a_wrong_argument_is_named(wrong, words):
    with pytest.raises(UsageError, match=words):
        edgetrain.partition(**{"x": X, "y": Y, "clients": 3, **wrong})
