"""Compare the accuracy and the uploaded bytes of int8 and float32 updates:
`python -m benchmarks.accuracy.update_formats`.
"""

import argparse
import tempfile
from pathlib import Path
from statistics import mean
from typing import Final, Literal

import edgetrain
from benchmarks.tables import add_write_option, markdown, show

FORMATS: Final[tuple[Literal["float32", "int8"], ...]] = ("float32", "int8")
#: The accuracy of a run is the mean of its last rounds, since single rounds differ by more than the formats.
LAST: Final = 10


def main() -> None:
    """Simulate femnist with each format and seed, and print the table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument(
        "--data", help="a folder with FEMNIST, as LEAF's files or .npz (default: 100 generated writers)"
    )
    parser.add_argument("--rounds", type=int, default=100, help="(100)")
    parser.add_argument("--seeds", type=int, default=2, help="(2)")
    add_write_option(parser, "docs/reference/protocol.md")
    options = parser.parse_args()
    data = options.data or edgetrain.DataOptions(generate_writers=100)
    rows = []
    for name in FORMATS:
        results = [
            edgetrain.simulate(
                "femnist", model="small", data=data, rounds=options.rounds, seed=seed, update_format=name
            )
            for seed in range(options.seeds)
        ]
        accuracies = [100 * result.history["accuracy"][-LAST:].mean() for result in results]
        with tempfile.TemporaryDirectory() as folder:
            kept = edgetrain.simulate("femnist", model="small", data=data, rounds=1, update_format=name, folder=folder)
            size = Path(folder, "runs", kept.run.rounds[0].updates[0].key).stat().st_size
        figures = (mean(accuracies), min(accuracies), max(accuracies))
        rows.append([name, f"{size / 1000:.0f}", *(f"{figure:.2f} %" for figure in figures)])
    title = f"femnist, {'real' if options.data else 'generated'} writers, {options.rounds} rounds"
    header = [title, "kB of an update", f"accuracy, last {LAST} rounds", "worst seed", "best seed"]
    show(markdown(header, rows), "int8", options.write)


if __name__ == "__main__":
    main()
