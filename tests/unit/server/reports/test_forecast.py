"""Predict the duration of rounds from earlier ones."""

from dataclasses import replace

import numpy as np
import pytest

from edgetrain.server.reports.forecast import Duration, Work, fitted, forecast

WORK = Work(batches=10, lanes=2, client_seconds=4.0, update_bytes=1_000_000)


def lasting(work: Work) -> Duration:
    """Simulate a cloud that is slower than usual, by a different factor for each part."""
    training = 0.5 + 0.3 * work.batches + 1.5 * work.client_seconds / work.lanes
    return Duration(training=training, closing=1.0 + 4e-7 * work.update_bytes, evaluating=0.3, between=0.2)


def test_a_similar_round_takes_as_long() -> None:
    assert forecast([(WORK, lasting(WORK))] * 3, WORK).seconds == pytest.approx(lasting(WORK).seconds)


def test_different_rounds_predict_another_one() -> None:
    rng = np.random.default_rng(7)
    works = [
        Work(batches=int(n), lanes=min(2, int(n)), client_seconds=float(s), update_bytes=int(b))
        for n, s, b in zip(rng.integers(1, 11, 40), rng.uniform(0.5, 40, 40), rng.integers(1e5, 1e8, 40), strict=True)
    ]
    larger = Work(batches=10, lanes=2, client_seconds=80.0, update_bytes=200_000_000)
    expected = forecast([(work, lasting(work)) for work in works], larger)
    assert expected.training == pytest.approx(lasting(larger).training, rel=0.05)
    assert expected.closing == pytest.approx(lasting(larger).closing, rel=0.05)


def test_more_work_never_takes_less_time() -> None:
    """Noise could otherwise make a coefficient negative."""
    odd = [(WORK, lasting(WORK)), (replace(WORK, client_seconds=8.0), replace(lasting(WORK), training=1.0))]
    planned = [forecast(odd, replace(WORK, client_seconds=seconds)).seconds for seconds in (1.0, 10.0, 100.0)]
    assert planned == sorted(planned)


def test_nothing_that_was_measured_as_zero_seconds_divides() -> None:
    assert fitted((1.0,), [(1.0,)], [0.0], (1.0,)) == pytest.approx(0.001, abs=1e-3)
