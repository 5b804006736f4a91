"""Compare a whole round with other projects on the same work.

    python -m benchmarks.round.beside [--network resnet8] [--peers bare flower] [--passes 3] [--json]

Programs run alternately, each pass in a new process, with the same work file (`benchmarks.round.reference_work`).
Other projects run in separate environments (`benchmarks.peers`), which the first use installs.
For each program it prints the seconds of a round (by the program's own clock, without evaluation),
the total run time, and the CPU seconds of all its processes. Peak memory is the sum of their proportional set sizes,
sampled four times a second in a further short pass, because sampling slows programs with many processes.
`bare` is two TensorFlow processes without a framework: the practical lower bound, and the 1.00 of the ratios.
Edgetrain's permanent preparations (deployment, program, data) are done before the first pass.
`--write` keeps the rows of peers that were not measured. Linux only.
"""

import json
import platform
import statistics
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

from benchmarks.peers import python_of
from benchmarks.round.embedded import measure as play_ours
from benchmarks.round.reference_work import CNN, RESNET8, network_of, options
from benchmarks.round.simulated import measure as simulate
from benchmarks.tables import Table, add_write_option, say
from benchmarks.trees import run_watched

BOUND: Final = "bare"
MEMORY_ROUNDS: Final = 4
#: Program -> the environment of its interpreter, its module,
#: and the arguments between the file and the number of rounds.
PROGRAMS: Final[Mapping[str, tuple[str | None, str, tuple[str, ...]]]] = {
    "ours": (None, "benchmarks.round", ("--json", "--data")),
    "simulated": (None, "benchmarks.round.simulated", ("--json", "--data")),
    BOUND: ("tensorflow", "benchmarks.round.bare", ()),
    "flower": ("flower", "benchmarks.round.flower", ()),
}
#: The deployed state machine in an embedded cloud, and the same steps without one.
OURS: Final = ("ours", "simulated")
#: Network -> the name of its table's markers.
TABLES: Final = {CNN: "round_beside", RESNET8: "round_resnet8"}


def run(program: str, file: Path, rounds: int, *, memory: bool = False) -> dict[str, Any]:
    """Run the work once.

    Raises:
        SystemExit: the program failed.
    """
    environment, module, words = PROGRAMS[program]
    python = Path(sys.executable) if environment is None else python_of(environment)
    count = [f"--rounds={rounds}"] if environment is None else [str(rounds)]
    command = [str(python), "-m", module, *words, str(file), *count]
    return run_watched(command, memory=memory)


def summary(passes: list[dict[str, Any]], peak_mb: float) -> dict[str, Any]:
    """Return the medians of a program's passes, with its peak memory."""
    names = ("seconds_per_round", "wall_seconds", "cpu_seconds")
    first = passes[0]
    return {name: round(statistics.median(run[name] for run in passes), 3) for name in names} | {
        "peak_mb": round(peak_mb, 3),
        "accuracy": first["accuracy"],
        "loss_round_1": first["loss_round_1"],
        "versions": first["versions"],
        "passes": [run["seconds_per_round"] for run in passes],
    }


def show(results: Mapping[str, Mapping[str, Any]], network: str, page: Path | None) -> None:
    """Print the table."""
    head = "", "s/round", "ratio", "start to end, s", "CPU s", "peak MB", "accuracy", "loss after round 1"
    table = Table(TABLES[network], *head, order=(BOUND, "flower", *OURS))
    bound = results.get(BOUND, {}).get("seconds_per_round")
    for program, row in results.items():
        ratio = f"{row['seconds_per_round'] / bound:.2f}" if bound else ""
        cells = [f"{row[name]:.3g}" for name in ("wall_seconds", "cpu_seconds")]
        table.add_row(
            program,
            f"{row['seconds_per_round']:.3f}",
            ratio,
            *cells,
            f"{row['peak_mb']:,.0f}",
            f"{row['accuracy']:.3f}",
            f"{row['loss_round_1']:.4f}",
        )
    table.show(page)


def main() -> None:
    """Measure and print."""
    parser = options("Compare a whole round with other projects.", rounds=20)
    parser.add_argument("--peers", nargs="*", default=[BOUND, "flower"], choices=sorted(set(PROGRAMS) - set(OURS)))
    parser.add_argument("--passes", type=int, default=3)
    add_write_option(parser, "benchmarks/README.md")
    arguments = parser.parse_args()
    for peer in arguments.peers:
        say(f"installing {peer}, unless it is installed")
        python_of(str(PROGRAMS[peer][0]))
    say("deploying, building the program, and importing the data, unless that was done before")
    play_ours(arguments.data, 1)
    simulate(arguments.data, 1)
    results_of: dict[str, list[dict[str, Any]]] = {program: [] for program in (*arguments.peers, *OURS)}
    for number in range(1, arguments.passes + 1):
        for program, passes in results_of.items():
            passes.append(found := run(program, arguments.data, arguments.rounds))
            ratio = (
                found["seconds_per_round"] / results_of[BOUND][-1]["seconds_per_round"]
                if results_of.get(BOUND)
                else None
            )
            say(
                f"pass {number} of {arguments.passes}, {program}: {found['seconds_per_round']:.3f} s a round"
                f"{'' if ratio is None else f', ratio {ratio:.2f}'}, {found['wall_seconds']:.0f} s in all"
            )
    results = {}
    for program, passes in results_of.items():
        say(f"measuring the memory of {program}")
        results[program] = summary(passes, run(program, arguments.data, MEMORY_ROUNDS, memory=True)["peak_mb"])
    network = network_of(arguments.data)
    if arguments.json:
        sys.stdout.write(json.dumps({"machine": platform.machine(), "results": results}) + "\n")
    else:
        show(results, network, arguments.write)


if __name__ == "__main__":
    main()
