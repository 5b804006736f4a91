"""`GET /runs/{run}`: return a run with its rounds.

The console polls this route. Each answer has the number `after`, which the next request sends back to get only the
rounds that have finished since.
"""

from edgetrain import limits
from edgetrain.server.api.callers import is_admin
from edgetrain.server.api.http import NO_STORE, Request, Response, read_query
from edgetrain.server.api.queries import RunQuery
from edgetrain.server.api.runs.messages import WatchedRun
from edgetrain.server.api.runs.status import Runs, measured_rounds
from edgetrain.server.api.runs.watched_rounds import WatchedRounds


def get_run(runs: Runs, rounds: WatchedRounds, request: Request) -> Response:
    """Return the finished rounds after the round `after`, and the round in progress.

    An answer has a limited number of rounds, and `more` says that further ones are ready. Only administrators get the
    names of clients, and whether the run has diverged.

    Raises:
        RequestRefused: there is no such run, or the parameter is wrong.
    """
    after = read_query(request, RunQuery).after or 0
    state = runs.state(request.path["run"])
    row = state.row
    # A finished round is sent only once, so one whose metrics have yet to arrive does not count as finished.
    done = measured_rounds(state.row)
    admin = is_admin(request)
    finished = rounds.finished(row.run_id, range(after + 1, min(after + limits.ROUNDS_PAGE, done) + 1), admin=admin)
    # `finished` may end early if reading takes too long. A round whose record was deleted is None, and still counts
    # here, so that it is not requested again.
    last = after + len(finished)
    # `entry` has the status from the run's row, and `find_number` its number in the index of runs. `described` adds the
    # strategy, the privacy loss and the result of the round `done`.
    entry = rounds.described(runs.entry(state, runs.find_number(row), admin=admin), done, admin=admin)
    reply = WatchedRun(
        run=entry.model_copy(update={"has_diverged": admin and rounds.has_diverged(state)}),
        rounds=tuple(round_ for round_ in finished if round_ is not None),
        after=last,
        more=last < done,
        live=rounds.live(row, admin=admin) if state.status == "RUNNING" else None,
    )
    return Response(200, reply, {"Cache-Control": NO_STORE})
