"""A `ClientApp` at a site and on a device: an owner's least numbers hold for what it reports."""

from pathlib import Path

import pytest

from edgetrain.contracts import Measuring
from edgetrain.models.runtime.trainers.program import load_program
from edgetrain.tasks.compiler.building import load_or_build
from edgetrain.tasks.files.loading import task_of_file
from tests.helpers.devices.machines import Client
from tests.helpers.fakes.flower import app_file, node_folder
from tests.helpers.owners import OnServer, WithPolicy
from tests.helpers.trainers.work import LOOSE, Work, told

ASKED = Measuring(work="train", run_id="run", round=2, wants_metrics=True, least_examples=1)


@pytest.fixture
def work(client: Client, monkeypatch: pytest.MonkeyPatch) -> Work:
    def built(folder: Path, _: str):
        return load_or_build(task_of_file(app_file(folder)))

    monkeypatch.setattr("edgetrain.clients.device.starting.load_program", load_program)
    monkeypatch.setattr("tests.helpers.trainers.work.built_reader", built)
    return Work(client)


@pytest.mark.parametrize("kind", [OnServer, WithPolicy])
def test_an_update_leaves_only_with_enough_examples(work: Work, kind: type) -> None:
    owner = work.owner(kind, LOOSE)
    node_folder(work.data, 29, 0)
    assert not owner.turn(1, **work.terms())
    assert "trains on 29 examples, and min_examples is 30" in told(owner)
    node_folder(work.data, 30, 0)
    assert owner.turn(2, **work.terms())
    assert work.sent() == (30, 30)
    node_folder(work.data, 50, 0)
    assert owner.turn(3, **work.terms(max_examples=40))
    assert work.sent() == (40, 50)
    assert "50 examples is weighted as one of 40" in told(owner)


@pytest.mark.parametrize(("tested", "leaves"), [(0, False), (9, False), (10, True)])
def test_metrics_leave_only_of_min_group_examples(work: Work, tested: int, leaves: bool) -> None:
    node_folder(work.data, 30, tested)
    assert work.owner(WithPolicy, LOOSE + 'shares = ["metrics"]\n').turn(2, **work.terms(measuring=ASKED))
    offer = work.client.cloud.offers[0]
    assert (offer.tally is not None, offer.can_measure) == (leaves, leaves)


def test_a_device_says_how_many_examples_its_app_has_used(work: Work) -> None:
    node_folder(work.data, 30, 12)
    done = work.device().take_part(work.client.cloud.open_round(2, **work.terms(measuring=ASKED)))
    assert (done.num_examples, done.tested) == (30, 12)
