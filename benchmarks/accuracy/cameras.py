"""Compare a detector trained by ten cameras with one trained on all images in one place:
`python -m benchmarks.accuracy.cameras`.

A separate cloud is started, and generated scenes are imported once.
The deployed state machines then run a central training, and a federation with a client for each camera.
Both are measured by COCO's average precision on the same test scenes.
"""

import argparse
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any, Final

from edgetrain.cli.cloud import deploy_application
from edgetrain.cli.demos.federation import fresh_cloud
from edgetrain.cli.display.plot import CENTRAL, FEDERATED, METADATA, SETTINGS
from edgetrain.documents.general import TrainingDocument
from edgetrain.documents.runs import RunDocument

TASK: Final = "detection"
STACKS: Final = ("EdgetrainFederated", "EdgetrainCentral")


def main() -> None:
    """Run both, plot them, and print the difference."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--scenes", type=int, default=2000)
    parser.add_argument("--rounds", type=int, default=40)
    parser.add_argument("--epochs", type=int, default=20, help="of central training (20)")
    parser.add_argument("--out", type=Path, default=Path("build/cameras"), help="a folder (build/cameras)")
    options = parser.parse_args()
    options.out.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory() as scratch, fresh_cloud(Path(scratch) / "cloud") as running:
        deploy_application(running.endpoint, only=STACKS)

        def edgetrain(*words: str) -> str:
            command = [
                sys.executable,
                "-m",
                "edgetrain.cli",
                *words,
                "--task",
                TASK,
                "--data-dir",
                str(running.data_dir),
            ]
            return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout

        edgetrain("data", "import", "--generate", str(options.scenes), "--seed", "7")
        federated = edgetrain("federate", "--rounds", str(options.rounds), "--seed", "1", "--json")
        (options.out / "federated.json").write_text(federated)
        central = edgetrain("train", "--epochs", str(options.epochs), "--json")
        (options.out / "central.json").write_text(central)
    run = RunDocument.model_validate_json(federated)
    training = TrainingDocument.model_validate_json(central)
    draw(run, training, options.out / "cameras.png")
    published = run.model.metrics or {}
    there, here = (metrics["ap50"] for metrics in (training.metrics, published))
    print(f"AP50 on held-out scenes: central {there:.3f}, federated {here:.3f}: {there - here:.3f} apart")
    print(f"AP: central {training.metrics['ap']:.3f}, federated {published['ap']:.3f}")
    print(f"all of it is in {options.out}/")


def draw(run: RunDocument, training: TrainingDocument, file: Path) -> None:
    """Plot AP50 over the passes over all images: central training on its validation part,
    and finally on the test scenes.
    """
    import matplotlib as mpl
    from matplotlib.figure import Figure

    with mpl.rc_context(SETTINGS):
        figure = Figure(figsize=(9, 4.6), layout="constrained")
        axes: Any = figure.subplots()
        here = [(round_.round * run.client.epochs, 100 * round_.metrics["ap50"]) for round_ in run.rounds]
        there = [(number, 100 * metrics["validation_ap50"]) for number, metrics in enumerate(training.history, 1)]
        end = 100 * training.metrics["ap50"]
        axes.plot(*zip(*there, strict=True), color=CENTRAL, linestyle="--", linewidth=2, label=f"central: {end:.1f} %")
        axes.plot(there[-1][0], end, color=CENTRAL, marker="s")
        label = f"federated, {len(run.rounds[-1].updates)} cameras: {here[-1][1]:.1f} %"
        axes.plot(*zip(*here, strict=True), color=FEDERATED, linewidth=2, label=label)
        axes.set_title(f"{run.input.task}: generated scenes", fontsize=13)
        axes.set_xlabel("epochs over all cameras' images")
        axes.set_ylabel("AP50 on images not trained on (%)")
        axes.set_ylim(0, 100)
        axes.set_xlim(left=0)
        axes.grid(color="#e6e6e6", linewidth=0.8)
        axes.set_axisbelow(True)
        axes.legend(loc="lower right", framealpha=0.9, edgecolor="none")
        figure.savefig(file, dpi=150, facecolor="white", metadata=METADATA["png"])


if __name__ == "__main__":
    main()
