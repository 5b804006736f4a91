"""The number of interpreters in the pool."""

import pytest

from training_jobs.serve.pool import plan_interpreters

SMALL = 10_000_000
DETR = 61_000_000
HUGE = 500_000_000


@pytest.mark.parametrize(
    ("processors", "model_bytes", "expected"),
    [
        (1, SMALL, (1, 1)),
        (32, SMALL, (32, 1)),
        (2, DETR, (2, 1)),
        (8, DETR, (4, 2)),
        (64, DETR, (4, 13)),
        (4, HUGE, (1, 4)),
        (4, 0, (4, 1)),
    ],
)
def test_a_large_model_gets_threads_instead_of_more_interpreters(processors, model_bytes, expected):
    assert plan_interpreters(processors, model_bytes) == expected
