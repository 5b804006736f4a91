"""The distribution of a metric over clients."""

from hypothesis import given
from hypothesis import strategies as st

from edgetrain.contracts import ClientEvaluation
from edgetrain.models.runtime.metrics.evaluation import spread_of


def evaluations(*of_clients: tuple[int, float, float]) -> list[ClientEvaluation]:
    return [
        ClientEvaluation(client=f"c{i}", examples=n, metrics={"accuracy": accuracy, "loss": loss})
        for i, (n, accuracy, loss) in enumerate(of_clients)
    ]


def test_by_hand() -> None:
    """There are three clients with 1, 1 and 8 examples.

    The 10th percentile is a fifth of the way from the first value to the second.
    """
    found = spread_of(evaluations((1, 0.5, 2.0), (1, 0.0, 4.0), (8, 1.0, 1.0)))
    accuracy = found["accuracy"]
    loss = found["loss"]
    assert (accuracy.clients, accuracy.mean, accuracy.weighted_mean) == (3, 0.5, 0.85)
    assert (accuracy.p10, accuracy.p50, accuracy.p90) == (0.1, 0.5, 0.9)
    assert (accuracy.worst, accuracy.worst_client) == (0.0, "c1")
    assert (loss.worst, loss.worst_client, loss.p50, loss.weighted_mean) == (4.0, "c1", 2.0, 1.4)


def test_without_clients_there_are_no_metrics() -> None:
    assert spread_of([]) == {}


@given(st.lists(st.tuples(st.integers(1, 1000), st.floats(0, 1), st.floats(0, 50)), min_size=1, max_size=30))
def test_all_percentiles_are_between_the_extremes(of_clients: list[tuple[int, float, float]]) -> None:
    for metric, spread in spread_of(evaluations(*of_clients)).items():
        values = [scores[1 if metric == "accuracy" else 2] for scores in of_clients]
        low = min(values) - 1e-9
        high = max(values) + 1e-9
        assert low <= spread.p10 <= spread.p50 + 1e-9
        assert spread.p50 <= spread.p90 + 1e-9 <= high + 1e-9
        assert low <= spread.mean <= high
        assert low <= spread.weighted_mean <= high
        assert spread.worst == (max(values) if metric == "loss" else min(values))
