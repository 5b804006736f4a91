"""Show how the time of a round is spent:
`python -m benchmarks.round.profile_round [--data W1.npz] [--rounds 10] [--json]`.

Runs the reference work like `benchmarks.round`, then reads
the execution's history (seconds of each state of a round) and the REPORT lines of the functions (seconds in them).
The rest of a state's time is spent in the execution engine, the Lambda runtime and the network.
`client work` comes from the receipts of the slower of the two concurrent training functions:
reading a client's data and training. The medians leave out the first two rounds. Evaluation is not part of a round.
"""

import json
import re
import statistics
import sys
from collections import defaultdict
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

from pydantic import TypeAdapter

from benchmarks.round.embedded import folder_of
from benchmarks.round.federation import FIRST, LAST, Played, play, reference_cloud, reports, task_of
from benchmarks.round.reference_work import cohorts_of, options
from benchmarks.round.reports import DROPPED
from benchmarks.tables import Table, add_write_option
from edgetrain import keys
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.federation import Federation
from edgetrain.cloud.logs import log_groups
from edgetrain.contracts import ClientBatch, SealedRound
from edgetrain.storage.base import read_record

#: State of the state machine -> the state whose function does its work; the others have a function with their own name.
INSIDE: Final = {"TrainClients": "TrainClient", "AggregateUpdates": "AggregateTile"}
DURATION: Final = re.compile(r"\tDuration: ([\d.]+) ms")
#: States that contain others, whose seconds already count.
AROUND: Final = ("TrainCohort",)
#: States after the round's model is complete.
AFTER: Final = ("EvaluateModel", "MoreRounds?")


def profile(file: Path, rounds: int) -> dict[str, Any]:
    """Return the seconds of a round, by state and between states."""
    with reference_cloud(folder_of(file) / "cloud", file) as (connection, federation):
        played = play(connection, federation, cohorts_of(file, rounds), task_of(file))
        functions = {state: _reported(connection, group) for state, group in log_groups(connection).items()}
        clients = [_client_work(federation, played.run_id, number) for number in range(1, rounds + 1)]
    whole = _median(played.seconds)
    states = _states(played)
    rows = []
    for state, seconds in states.items():
        inside = functions.get(INSIDE.get(state, state), [])
        # If functions of one state run concurrently, their calls are grouped by round,
        # and the longest of each group counts.
        longest = _longest_per_round(inside, rounds)
        rows.append({"state": state, "seconds": _median(seconds), "in_functions": _median(longest)})
    inside_rounds = zip(*(seconds for state, seconds in states.items() if state not in AFTER), strict=True)
    between = [whole - sum(inside) for whole, inside in zip(played.seconds, inside_rounds, strict=True)]
    return {
        "rounds": rounds,
        "seconds_per_round": whole,
        "states": rows,
        "between_states": _median(between),
        "client_work": _median(clients),
        "client_share": _median(clients) / whole,
    }


def _states(played: Played) -> dict[str, list[float]]:
    """Return the seconds of each state in each round, from the history of the run's execution."""
    by_state: dict[str, list[float]] = defaultdict(list)
    entered: dict[str, float] = {}
    playing = False
    for event in played.history:
        begins = event.get("stateEnteredEventDetails")
        ends = event.get("stateExitedEventDetails")
        if begins:
            playing = playing or begins["name"] == FIRST
            entered[begins["name"]] = event["timestamp"].timestamp()
        elif ends and playing and ends["name"] in entered:
            by_state[ends["name"]].append(event["timestamp"].timestamp() - entered.pop(ends["name"]))
    every_round = {name: seconds for name, seconds in by_state.items() if len(seconds) == len(played.seconds)}
    return {name: seconds for name, seconds in every_round.items() if name not in (*INSIDE.values(), *AROUND)}


def _reported(connection: Connection, log_group: str) -> list[float]:
    """Return the seconds of each invocation, in order."""
    return [float(match[1]) / 1000 for line in reports(connection, log_group) if (match := DURATION.search(line))]


def _longest_per_round(seconds: list[float], rounds: int) -> list[float]:
    """Divide the last invocations into `rounds` groups of equal size, and return the longest of each."""
    size = max(1, len(seconds) // rounds)
    last = seconds[-size * rounds :]
    return [max(last[i : i + size]) for i in range(0, len(last), size)]


def _client_work(federation: Federation, run_id: str, number: int) -> float:
    """Return the seconds that the slower function spent on its clients."""
    sealed = read_record(federation.runs, keys.sealed_round(run_id, number), SealedRound)
    batches = TypeAdapter(tuple[ClientBatch, ...]).validate_json(federation.runs.get(keys.batches(run_id, number)))
    took = {receipt.client: receipt.seconds or 0.0 for receipt in sealed.accepted}
    return max(sum(took.get(client, 0.0) for client in batch.clients) for batch in batches)


def _median(seconds: list[float]) -> float:
    return statistics.median(seconds[DROPPED:] or seconds) if seconds else 0.0


def show(document: Mapping[str, Any], page: Path | None) -> None:
    """Print the table."""
    whole = document["seconds_per_round"]
    table = Table("profile_round", "", "ms", "share", "in functions, ms", "above them, ms")
    for row in document["states"]:
        state = row["state"]
        seconds = row["seconds"]
        inside = row["in_functions"]
        beside = "not counted" if state in AFTER else f"{100 * seconds / whole:.1f} %"
        above = f"{1000 * (seconds - inside):.1f}" if inside else ""
        table.add_row(state, f"{1000 * seconds:.1f}", beside, f"{1000 * inside:.1f}" if inside else "", above)
    table.add_row(
        "between states",
        f"{1000 * document['between_states']:.1f}",
        f"{100 * document['between_states'] / whole:.1f} %",
    )
    table.show(page)
    print(
        f"client work {1000 * document['client_work']:.0f} ms: {100 * document['client_share']:.1f} %; "
        f"from {FIRST} to {LAST}"
    )


def main() -> None:
    """Measure and print."""
    parser = options("Where the seconds of a round go.", rounds=10)
    add_write_option(parser, "benchmarks/README.md")
    arguments = parser.parse_args()
    document = profile(arguments.data, arguments.rounds)
    if arguments.json:
        sys.stdout.write(json.dumps(document) + "\n")
    else:
        show(document, arguments.write)


if __name__ == "__main__":
    main()
