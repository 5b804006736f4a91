"""A client that a round suspends is in the record of changes once, without the reasons of its refusals."""

from dataclasses import replace

import pytest

from edgetrain import limits
from edgetrain.contracts import CheckIn, Refusal
from edgetrain.errors import UpdateMalformed
from edgetrain.server.rounds import close_round
from edgetrain.server.state.run_history import read_run_record
from tests.helpers.changes import list_changes, open_record
from tests.helpers.fakes.devices import MemoryTable
from tests.helpers.rounds.federation import RUN


@pytest.mark.parametrize("kind", ["device", "browser", "site"])
@pytest.mark.parametrize("is_private", [False, True])
def test_the_last_refusal_in_a_row_is_recorded(federation, monkeypatch, kind, is_private):
    federation.start(rounds=1)
    federation.play()
    table = MemoryTable()
    stores = replace(federation.stores, changes=open_record(table))
    if is_private:
        run = read_run_record(stores.runs, RUN)
        private = run.model_copy(update={"input": run.input.model_copy(update={"privacy": object()})})
        monkeypatch.setattr(close_round, "read_run_record", lambda *_: private)
    row = CheckIn(client="bad", kind=kind, availability={"examples": 1}, seen_at=0)
    stores.tickets.check_in("toy", "bad", lambda _: row)
    for number in range(1, limits.REFUSED_IN_ROW + 2):
        refusal = Refusal.of(RUN, number, UpdateMalformed("its norm is large", client="bad"), kind)
        closed = federation.closed().model_copy(update={"round": number, "refused": (refusal,)})
        for _ in range(2):
            close_round._record_device_outcomes(stores, RUN, closed)
    (change,) = list_changes(table)
    last = "" if is_private else f", the last in the run {RUN}"
    assert (
        change.sentence == f"Suspended the {kind} bad from training toy, because 3 updates in a row were refused{last}."
    )
    assert ("run" in change.details, "norm" in change.model_dump_json()) == (not is_private, False)
