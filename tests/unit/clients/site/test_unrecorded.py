"""A site's worker records its sides, and its courier tells it about training that no record covers."""

import numpy as np
import pytest

from edgetrain.clients.shared import layout
from edgetrain.clients.shared.audit import AuditLog
from edgetrain.clients.shared.side_record import HELD, forget_training, read_record
from edgetrain.clients.site.unrecorded import search_log
from edgetrain.contracts.sites.divisions import UnrecordedTraining
from tests.helpers.fakes.programs import SPEC
from tests.helpers.sites.operator import Operator, PlayedSite


def delete(site: PlayedSite, *prefixes: str) -> None:
    for prefix in prefixes:
        site.store.delete(list(site.store.versions(prefix)))
    site.restart()


def count_sides(site: PlayedSite) -> tuple[int, int]:
    states = read_record(site.store, "toy").chapters[-1].states
    return np.count_nonzero(states < HELD), np.count_nonzero(states == HELD)


@pytest.mark.parametrize("have_copies_expired", [False, True])
def test_training_in_the_log_counts_although_it_has_no_record(operator: Operator, have_copies_expired: bool):
    north = operator.sites["north"]
    operator.begin(rounds=2)
    operator.play(1)
    assert count_sides(north) == (120, 30)
    delete(north, layout.sides("toy"), layout.sides_begun("toy"), layout.unrecorded_training("toy"))
    if have_copies_expired:
        delete(north, layout.INBOX)

    operator.play(2)

    (chapter,) = read_record(north.store, "toy").chapters
    assert sorted(set(chapter.states)) == [0, HELD], "its training rows count as trained long ago"
    assert count_sides(north) == (120, 30)


def test_the_log_shows_a_task_whose_description_is_gone(operator: Operator):
    north = operator.sites["north"]
    operator.begin()
    operator.play(1)

    def search(task: str) -> UnrecordedTraining:
        return search_log(north.store, AuditLog(north.store), task, lambda _: None)

    assert (search("toy"), search("other")) == (UnrecordedTraining(specs=(SPEC,)), UnrecordedTraining())
    delete(north, layout.INBOX)
    assert search("toy") == UnrecordedTraining(has_others=True)


def test_a_running_worker_notices_that_the_owner_has_started_afresh(operator: Operator):
    north = operator.sites["north"]
    operator.begin(rounds=3)
    operator.play(1)
    delete(north, layout.sides("toy"))
    operator.play(2)
    assert count_sides(north) == (150, 0)
    forget_training(north.store, "toy")
    operator.play(3)
    assert count_sides(north) == (120, 30)
