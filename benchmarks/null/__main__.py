"""Count how many 95 % intervals contain chance, for each kind of data.

    python -m benchmarks.null [--seeds 40] [--kinds NAME ...] [--sources none] [--write]

Each seed draws new data, and `edgetrain.simulate` gets no option about sources.
"""

import argparse
import contextlib
import tempfile
from pathlib import Path
from statistics import mean
from unittest.mock import patch

from benchmarks.null.kinds import KINDS, Figure, Kind
from benchmarks.tables import Table, add_write_option, say
from edgetrain.simulation.processes import Processes


def measure(kind: Kind, seed: int, **options: str) -> Figure:
    """Return the figure that a simulation states for new data."""
    # Clients train in this process, because starting another takes longer than the simulation.
    in_this_process = patch.object(Processes, "map", lambda _, function, jobs: map(function, jobs))
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder), in_this_process:
        return kind.read_figure(kind.simulate(kind.write_clients(Path("data"), seed), seed, **options).verdict)


def main() -> None:
    """Print the share for each kind, with the mean score and the mean width of its interval."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seeds", type=int, default=40)
    parser.add_argument("--kinds", nargs="+", choices=KINDS, default=[*KINDS], metavar="NAME")
    parser.add_argument("--sources", choices=["none"], help="look for no sources, as a control")
    add_write_option(parser, "benchmarks/README.md")
    arguments = parser.parse_args()
    options = {"sources": arguments.sources} if arguments.sources else {}
    table = Table("null", "kind", "chance", "mean score", "mean width", "intervals with chance", order=[*KINDS])
    for name in arguments.kinds:
        say(f"measuring {name}")
        chance = KINDS[name].target.chance
        figures = [measure(KINDS[name], seed, **options) for seed in range(arguments.seeds)]
        score = mean(figure.score for figure in figures)
        width = mean(figure.high - figure.low for figure in figures)
        share = mean(figure.low <= chance <= figure.high for figure in figures)
        say(f"{share:.3f} contain chance")
        table.add_row(name, f"{chance:g}", f"{score:.3f}", f"{width:.2f}", f"{share:.3f}")
    table.show(arguments.write)


if __name__ == "__main__":
    main()
