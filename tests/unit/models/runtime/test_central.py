"""Central training with a training program: the linear scaling rule, warm-up, and the points of the curve."""

import numpy as np
import pytest

from edgetrain.contracts import ClientSettings
from edgetrain.errors import TrainingFailed
from edgetrain.models.runtime.central import Plan, large_batch, marks_of, plain, train_centrally
from edgetrain.models.runtime.metrics.evaluation import evaluate
from edgetrain.models.runtime.steps import examples_trained

SETTINGS = ClientSettings(epochs=1)


def test_four_times_the_batch_is_four_times_the_rate_by_hand() -> None:
    """40 examples in batches of 8 are 5 steps per epoch, so the warm-up has 10 steps,
    from 0.1 to 0.4 in increments of 0.03.
    """
    plan = large_batch(plain(2, 0.1), times=4, warm_up_epochs=2)
    assert (plan.batch_size, plan.learning_rate) == (8, pytest.approx(0.4))
    rates = [plan.rate(step, 40) for step in (0, 1, 5, 10, 11, 100)]
    assert rates == pytest.approx([0.1, 0.13, 0.25, 0.4, 0.4, 0.4])


def test_with_adam_four_times_the_batch_is_twice_the_rate() -> None:
    plan = large_batch(plain(2, 0.1), times=4, warm_up_epochs=2, optimizer="adam")
    assert (plan.batch_size, plan.learning_rate) == (8, pytest.approx(0.2))


def test_an_epochs_last_batch_counts_as_a_step_of_the_warm_up() -> None:
    """41 examples in batches of 8 are 6 steps, the last one with a single example."""
    plan = large_batch(plain(2, 0.1), times=4, warm_up_epochs=1)
    assert [plan.rate(step, 41) for step in range(7)] == pytest.approx([0.1, 0.15, 0.2, 0.25, 0.3, 0.35, 0.4])


def test_without_a_warm_up_the_rate_is_there_at_once() -> None:
    assert large_batch(plain(2, 0.1), times=4, warm_up_epochs=0).rate(0, 40) == pytest.approx(0.4)
    assert plain(2, 0.1).rate(0, 40) == plain(2, 0.1).rate(99, 40) == 0.1


def test_once_the_batch_is_the_batch() -> None:
    small = plain(20, 0.1)
    assert large_batch(small, times=1, warm_up_epochs=0) == small


@pytest.mark.parametrize(
    ("epochs", "marks"),
    [
        (2.5, (3, 5, 8, 10, 20, 25)),
        (2.0, (3, 5, 8, 10, 20)),
        (0.5, (3, 5)),
        (0.1, (1,)),
        (1.04, (3, 5, 8, 10, 11)),
    ],
)
def test_marks_of_ten_examples(epochs: float, marks: tuple[int, ...]) -> None:
    assert marks_of(10, epochs) == marks


@pytest.mark.parametrize(
    ("settings", "trained"),
    [
        ({"epochs": 3, "batch_size": 4}, 30),
        ({"full_batch": True}, 10),
        ({"steps": 2, "batch_size": 4}, 8),
        ({"steps": 3, "batch_size": 4}, 10),  # one epoch: 4, 4 and 2
        ({"steps": 7, "batch_size": 4}, 24),
        ({"steps": 3, "batch_size": 40}, 30),
    ],
)
def test_examples_that_a_client_with_ten_trains_on(settings: dict[str, object], trained: int) -> None:
    assert examples_trained(10, ClientSettings(**settings)) == trained  # type: ignore[arg-type]


def curve(program, network, data, plan, marks, settings=SETTINGS):
    ticks = iter(range(1000))
    return list(
        train_centrally(
            program,
            network.weights,
            data,
            data,
            settings,
            plan,
            marks,
            np.random.default_rng(5),
            clock=lambda: next(ticks),
        )
    )


@pytest.mark.tensorflow
@pytest.mark.parametrize("optimizer", ["sgd", "adam"])
def test_it_is_the_clients_own_arithmetic(program, network, examples, optimizer) -> None:
    """Two epochs of a client with all examples and the same random generator produce the same model,
    and identical metrics.
    """
    x, y = examples(26)
    settings = ClientSettings(epochs=2, batch_size=4, learning_rate=0.05, clip_norm=1.0, optimizer=optimizer)
    outcome = program.train(network.weights, x, y, settings, np.random.default_rng(5), deadline=None)
    found = curve(program, network, (x, y), plain(4, 0.05), (7, 26, 52), settings)
    assert found[0].metrics == evaluate(program, network.weights, x, y)
    assert found[-1].metrics == evaluate(program, outcome.weights, x, y) != found[0].metrics
    assert [point.epochs * 26 for point in found] == pytest.approx([0, 8, 26, 52])
    assert [point.seconds for point in found] == [0, 1, 2, 3]


@pytest.mark.tensorflow
def test_a_batch_that_is_larger_than_the_data_is_all_of_it(program, network, examples) -> None:
    data = examples(10)
    found = curve(program, network, data, Plan(64, 0.05, 0.05), (10, 20))
    assert [point.epochs for point in found] == [0, 1, 2]
    full = ClientSettings(epochs=1, full_batch=True, learning_rate=0.05)
    outcome = program.train(network.weights, *data, full, np.random.default_rng(5), deadline=None)
    assert found[1].metrics["loss"] == pytest.approx(evaluate(program, outcome.weights, *data)["loss"], rel=1e-5)


@pytest.mark.tensorflow
def test_the_rate_of_each_step_is_the_plans(program, network, examples) -> None:
    """In a very long warm-up from a rate of zero, the first step changes nothing, and the second one does."""
    data = examples(8)
    found = curve(program, network, data, Plan(4, 0.5, 0.0, warm_up_epochs=100), (4, 8))
    assert found[1].metrics == found[0].metrics != found[2].metrics


@pytest.mark.tensorflow
def test_interrupted_training_is_reported_after_its_last_point(program, network, examples) -> None:
    x, y = examples(8)
    x[3] = np.inf
    with pytest.raises(TrainingFailed):
        for _ in train_centrally(
            program,
            network.weights,
            (x, y),
            examples(8),
            SETTINGS,
            plain(8, 0.1),
            (8, 16),
            np.random.default_rng(5),
        ):
            pass
