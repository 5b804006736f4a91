"""Training beside the model: its priority, its failures, and its end."""

import os
import sys
import threading

import pytest

from edgetrain.clients.device.background import NICENESS, Background
from edgetrain.errors import DataFileInvalid

#: Seconds after which a test gives up.
PATIENCE = 30


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has a priority for each thread")
def test_only_the_training_has_a_lower_priority():
    before = os.nice(0)
    seen = []
    has_run = threading.Event()

    def train(_sleep) -> None:
        seen.append(os.nice(0))
        has_run.set()

    with Background(train, print):
        assert has_run.wait(PATIENCE)
        assert (seen, os.nice(0)) == ([min(before + NICENESS, 19)], before)


def test_a_failure_is_said_once_and_the_training_is_tried_again():
    failures = [DataFileInvalid("no examples")] * 3 + [MemoryError("too large"), SystemExit(3)]
    said = []
    has_run = threading.Event()

    def train(_sleep) -> None:
        if failures:
            raise failures.pop(0)
        has_run.set()

    with Background(train, said.append, pause=0):
        assert has_run.wait(PATIENCE)
    assert [message.partition(": ")[2] for message in said] == [
        "no examples",
        "MemoryError: too large",
        "SystemExit: 3",
    ]


@pytest.mark.parametrize("is_busy", [True, False])
def test_the_end_interrupts_work_and_pauses(is_busy: bool):
    has_begun = threading.Event()
    has_ended = threading.Event()
    said = []

    def train(sleep) -> None:
        try:
            has_begun.set()
            while is_busy:
                sum(range(10))
            sleep(3_600)
        finally:
            has_ended.set()

    with Background(train, said.append):
        assert has_begun.wait(PATIENCE)
    assert (has_ended.is_set(), said) == (True, [])
