"""Reproduce the tables of docs/papers.md: `python -m benchmarks.papers [PATTERN ...]`.

Each run is kept, and is not repeated while its options stay the same. Delete its file to measure it again.
"""

import argparse
import sys
from collections.abc import Callable, Sequence
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Final

from benchmarks.papers import flamby, mcmahan, niid_bench, optimizers, writers, writers_plot
from benchmarks.papers.trials import Store, Trial
from benchmarks.tables import ROOT, add_write_option, show
from edgetrain.errors import DatasetUnavailable

PLOT: Final = "strategies-femnist.png"
#: Part -> its runs and its table. The quick ones come first.
PARTS: Final[dict[str, tuple[Sequence[Trial], Callable[[Store], str]]]] = {
    "flamby": (flamby.TRIALS, flamby.table),
    "optimizers": (optimizers.TRIALS, optimizers.table),
    "mcmahan": (mcmahan.TRIALS, mcmahan.table),
    "writers": (writers.TRIALS, writers.table),
    "niid-bench": (niid_bench.TRIALS, niid_bench.table),
}


def chosen(patterns: Sequence[str]) -> list[Trial]:
    """Return the runs that patterns name, in the patterns' order: a part, a row (`flamby/scaffold`), a run,
    or any with `*`.

    Raises:
        ValueError: a pattern names none.
    """
    found: dict[str, Trial] = {}
    for pattern in patterns:
        matching = {
            trial.name: trial
            for trials, _ in PARTS.values()
            for trial in trials
            if any(fnmatchcase(trial.name, pattern + rest) for rest in ("", "/*", "-*"))
        }
        if not matching:
            raise ValueError(f"no run is called {pattern}: expected one of {', '.join(PARTS)}, or a name from --list")
        found |= matching
    return list(found.values())


def main(arguments: Sequence[str] | None = None) -> int:
    """Measure what is missing, and print the tables of the chosen parts.

    Return 1 if a part's data are not available.
    """
    parser = argparse.ArgumentParser(prog="python -m benchmarks.papers", description=__doc__)
    parser.add_argument("patterns", nargs="*", default=[*PARTS], help=f"parts ({', '.join(PARTS)}) or rows (all)")
    parser.add_argument("--list", action="store_true", help="only print the names of the runs")
    parser.add_argument("--kept", action="store_true", help="run nothing, and show what has been measured")
    parser.add_argument("--out", type=Path, default=ROOT / "build/papers", help="where runs are kept (build/papers)")
    add_write_option(parser, "docs/papers.md")
    options = parser.parse_args(arguments)
    try:
        trials = chosen(options.patterns)
    except ValueError as error:
        parser.error(str(error))
    if options.list:
        print(*(trial.name for trial in trials), sep="\n")
        return 0
    store = Store(options.out)
    skipped = set[str]()
    for trial in () if options.kept else trials:
        try:
            if trial.part not in skipped:
                store.measure(trial)
        except DatasetUnavailable as error:
            print(f"{trial.part} is skipped: {error}", file=sys.stderr)
            skipped.add(trial.part)
    for part in dict.fromkeys(trial.part for trial in trials if trial.part not in skipped):
        show(PARTS[part][1](store), part, options.write)
        if part == "writers" and store.finished(writers.TRIALS):
            writers_plot.draw(store, (options.write.parent / "images" if options.write else options.out) / PLOT)
    return 1 if skipped else 0


if __name__ == "__main__":
    sys.exit(main())
