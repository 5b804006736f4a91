"""Run the demos as a user does; those with a browser until Ctrl-C. Nothing may remain."""

import json
import re
import signal
import subprocess
from pathlib import Path

import psutil
from PIL import Image

from edgetrain.cli.demos.photographs import PHOTOGRAPHS
from edgetrain.deployment import process
from tests.helpers.cloud.shell import PATIENCE_SECONDS, Shell, family, left_over, wait_for

PAGES = ("page-scene", "page-camera", "page-this-device", "page-phone")


def played(name: str, folder: Path) -> str:
    """Run a demo until it waits, interrupt it, and return its output."""
    demo: subprocess.Popen[str] = Shell(folder / "none").start("demo", name, "--out", str(folder / name), "--stay")
    result = "".join(wait_for(demo, "Press Ctrl-C to stop the cloud"))
    started = [*family(process.status(folder / name / "cloud").pid), *psutil.Process(demo.pid).children(recursive=True)]
    assert len(started) > 2
    demo.send_signal(signal.SIGINT)
    rest, _ = demo.communicate(timeout=PATIENCE_SECONDS)
    assert (demo.returncode, "The demo's cloud is stopped." in rest) == (0, True), rest
    assert left_over(started) == []
    return result


def test_seeing(tmp_path, program):
    result = played("see", tmp_path)
    out = tmp_path / "see"
    for name, label in PHOTOGRAPHS.items():
        assert f"{name}: {label.lower()} 0." in result
    assert "with a sample, and the detector objects: Found: coffee cup" in result
    assert "with the camera, on a desktop: Found: person" in result
    assert "Service and device agree on 1 thing" in result
    for name in (*PAGES, *(f"{name}-boxes" for name in PHOTOGRAPHS)):
        (path,) = out.glob(f"{name}.*")
        with Image.open(path) as image:
            assert min(image.size) >= 300
    assert {path.suffix for path in out.iterdir()} == {".jpg", ".png"}


def test_learning_together(tmp_path, program):
    result = played("edge", tmp_path)
    shares = re.findall(
        r"the model recognised (\d+) % of the drawings before round \d+, (\d+) % before round \d+", result
    )
    assert len(shares) == 2
    assert sum(int(last) - int(first) for first, last in shares) > 0
    assert {path.name for path in (tmp_path / "edge").iterdir()} == {
        "learn-desktop.png",
        "learn-phone.png",
        "watch.png",
    }


def test_three_hospitals(tmp_path):
    done = subprocess.run(
        Shell(tmp_path / "none").command("demo", "sites", "--out", str(tmp_path / "out")),
        env=Shell(tmp_path / "none").environment(),
        capture_output=True,
        text=True,
        timeout=3 * PATIENCE_SECONDS,
    )
    assert done.returncode == 0, done.stderr
    summary = json.loads((tmp_path / "out" / "summary.json").read_text())
    assert (summary["status"], summary["rounds"], list(summary["sites"])) == (
        "SUCCEEDED",
        10,
        ["north", "south", "west"],
    )
    assert sum(site["examples"] + site["test_examples"] for site in summary["sites"].values()) == 569
    sites = summary["sites"].values()
    for way in ("alone", "together"):  # over all sites, because the models have noise and a site's test set is tiny
        right = sum(site[way] * site["test_examples"] for site in sites)
        assert right > 0.85 * sum(site["test_examples"] for site in sites)
    assert all(5 < site["epsilon_spent"] < 6 for site in sites)
    assert summary["metrics_deviation"] > 0
    assert [code.startswith("AccessDenied") for code in summary["denied"].values()] == [True] * 4
    assert not [one for one in psutil.process_iter(["cmdline"]) if str(tmp_path) in " ".join(one.info["cmdline"] or ())]
