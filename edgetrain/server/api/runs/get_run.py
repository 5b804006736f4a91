"""`GET /runs/{run}`: return a run with its rounds, and the runs that are shown with it.

The console polls this route. Each answer has the number `after`, which the next request sends back to get only the
rounds that have finished since.
"""

from edgetrain import limits
from edgetrain.common.at_once import map_at_once
from edgetrain.server.api.callers import is_admin
from edgetrain.server.api.http import NO_STORE, Request, Response, read_query
from edgetrain.server.api.queries import RunQuery
from edgetrain.server.api.runs.messages import RunEntry, RunRounds, WatchedRun
from edgetrain.server.api.runs.status import Runs, measured_rounds
from edgetrain.server.api.runs.watched_rounds import WatchedRounds
from edgetrain.server.state.run_history import RunState


def get_run(runs: Runs, rounds: WatchedRounds, request: Request) -> Response:
    """Return the finished rounds after the round `after`, and the round in progress.

    An answer has a limited number of rounds, and `more` says that further ones are ready. Only administrators get the
    names of clients, and whether the run has diverged.

    Raises:
        RequestRefused: there is no such run, or a parameter is wrong.
    """
    query = read_query(request, RunQuery)
    admin = is_admin(request)
    state = runs.state(request.path["run"])
    afters = query.read_beside() | {state.row.run_id: query.after or 0}
    others = [runs.settled(row) for row in runs.find_rows(afters.keys() - {state.row.run_id})]

    def read(one: RunState) -> RunRounds:
        return _read_rounds(runs, rounds, one, afters[one.row.run_id], admin=admin)

    # Each run may take the whole time that an answer has for reading.
    own, *beside = map_at_once(read, (state, *others), limits.COMPARED_RUNS)
    # A run has a strategy once its record exists, from which the differences are read.
    recorded = [one.run.run_id for one in (own, *beside) if one.run.strategy is not None]
    reply = WatchedRun(
        **dict(own),
        live=rounds.live(state.row, admin=admin) if state.status == "RUNNING" else None,
        measuring=rounds.find_measuring(state.row, admin=admin) if state.status == "RUNNING" else None,
        comparisons=_list_comparisons(runs, rounds, own.run, admin=admin),
        beside=tuple(beside),
        differences=rounds.differences(recorded, admin=admin) if len(recorded) > 1 else (),
    )
    return Response(200, reply, {"Cache-Control": NO_STORE})


def _read_rounds(runs: Runs, rounds: WatchedRounds, state: RunState, after: int, *, admin: bool) -> RunRounds:
    """Return a run with one page of its rounds."""
    row = state.row
    # A finished round is sent only once, so one whose metrics have yet to arrive does not count as finished.
    done = measured_rounds(row)
    finished = rounds.finished(row.run_id, range(after + 1, min(after + limits.ROUNDS_PAGE, done) + 1), admin=admin)
    # `finished` may end early if reading takes too long. A round whose record was deleted is None, and still counts
    # here, so that it is not requested again.
    last = after + len(finished)
    entry = rounds.described(runs.entry(state, runs.find_number(row), admin=admin), done, admin=admin)
    return RunRounds(
        run=entry.model_copy(update={"has_diverged": admin and rounds.has_diverged(state)}),
        rounds=tuple(round_ for round_ in finished if round_ is not None),
        after=last,
        more=last < done,
    )


def _list_comparisons(runs: Runs, rounds: WatchedRounds, run: RunEntry, *, admin: bool) -> tuple[RunEntry, ...]:
    """Return the runs that compare a run's version with the live one."""
    place = runs.index.find_places([run.run_id]).get(run.run_id) if run.model_version is not None else None
    states = map(runs.settled, runs.find_rows(() if place is None else place.comparisons))
    return tuple(
        rounds.described(runs.entry(one, runs.find_number(one.row), admin=admin), measured_rounds(one.row), admin=admin)
        for one in states
    )
