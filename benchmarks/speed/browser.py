"""Measure a client's work on 200 examples in Chromium: `python -m benchmarks.speed.browser`.

    python -m benchmarks.speed.browser [--rounds 5] [--json]

The web app's training worker and Python's LiteRT on one thread run alternately,
with the same model (LEAF's network with 118 thousand parameters), examples and steps.
Then TensorFlow.js runs once, which takes a minute, on each of its backends that has the necessary kernels.
A headless browser has no graphics card, so the processor does the work of WebGL.
Needs Node.js, Chromium and the web app (`make web`).
"""

import argparse
import functools
import http.server
import json
import platform
import shutil
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from benchmarks.peers import HOME, ROOT
from benchmarks.speed.step_build import build, task_file
from benchmarks.speed.step_program import noise, program_in, train, weights_in
from benchmarks.speed.step_turns import BATCH, RATE, SEED
from benchmarks.tables import Table, add_write_option, say
from edgetrain.cli.browser import browser, find_browser
from edgetrain.models.runtime.training_program import TrainingProgram

if TYPE_CHECKING:
    from playwright.sync_api import Page

SIZE: Final = "118k"
TFJS: Final = "4.22.0"
PACKAGES: Final = ("@tensorflow/tfjs", "@tensorflow/tfjs-backend-wasm")
X, Y = noise(200, (28, 28, 1), 62)
#: Passes over the examples in a round; the first one warms up and is not measured.
PASSES: Final = 4
OURS = "web app"
PYTHON = "Python's LiteRT"
BACKENDS: Final = ("wasm", "webgl", "cpu")
PAGE: Final = Path(__file__).with_name("browser_page.js")
PATIENCE_MS: Final = 600_000


def lay_out(folder: Path) -> None:
    """Write everything that the page loads: the built worker, TensorFlow.js, the model and the examples."""
    dist = ROOT / "web" / "dist"
    if not dist.is_dir():
        raise SystemExit("the web app is not built: make web")
    shutil.copytree(dist, folder, dirs_exist_ok=True)
    (worker,) = [path for path in (dist / "assets").glob("worker-*.js") if "training-astray" in path.read_text()]
    shutil.copy(PAGE, folder / "page.js")
    (folder / "index.html").write_text('<!doctype html><title>benchmark</title><script src="page.js"></script>')
    for package in PACKAGES:
        for path in (tfjs() / package / "dist").glob("*"):
            if path.name in {"tf.min.js", "tf-backend-wasm.min.js"} or path.suffix == ".wasm":
                shutil.copy(path, folder)
    build(task_file(SIZE, folder), folder)
    (folder / "x.bin").write_bytes(X.astype("<f4").tobytes())
    (folder / "y.bin").write_bytes(Y.astype("<f4").tobytes())
    settings = {"worker": f"assets/{worker.name}", "passes": PASSES, "batch": BATCH, "rate": RATE, "seed": SEED}
    (folder / "given.json").write_text(json.dumps(settings))


def tfjs() -> Path:
    """Install TensorFlow.js in a separate folder; it is not a dependency."""
    folder = HOME / "tfjs"
    if not (folder / "node_modules").is_dir():
        folder.mkdir(parents=True, exist_ok=True)
        wanted = [f"{package}@{TFJS}" for package in PACKAGES]
        say(f"installing {', '.join(wanted)} into {folder.relative_to(ROOT)}")
        command = [
            sys.executable,
            "-m",
            "edgetrain.common.application.node",
            "npm",
            "install",
            "--silent",
            "--no-audit",
            "--prefix",
            str(folder),
        ]
        subprocess.run([*command, *wanted], cwd=ROOT, check=True, stdout=sys.stderr)
    return folder / "node_modules"


@contextmanager
def served(folder: Path) -> Iterator[str]:
    """Serve the folder on a free port."""
    handler = functools.partial(Quiet, directory=str(folder))
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}/"
        server.shutdown()


class Quiet(http.server.SimpleHTTPRequestHandler):
    """Does not log requests."""

    def log_message(self, format: str, *args: Any) -> None:  # noqa: A002 - as the base class calls it
        pass


def python_seconds(program: TrainingProgram, base: Any) -> float:
    """Return the seconds of a pass over the examples."""
    started = time.perf_counter()
    for _ in range(PASSES - 1):
        train(program, base, X, Y)
    return (time.perf_counter() - started) / (PASSES - 1)


def measure(rounds: int) -> dict[str, Any]:
    """Return the seconds of each method; for a backend that fails, return the reason."""
    chromium = find_browser()
    if chromium is None:
        raise SystemExit("there is no Chromium here")
    seconds: dict[str, list[float]] = {OURS: [], PYTHON: []}
    cannot: dict[str, str] = {}
    with tempfile.TemporaryDirectory(prefix="edgetrain-browser-") as scratch:
        folder = Path(scratch)
        lay_out(folder)
        program = program_in(folder)
        base = weights_in(folder)
        with served(folder) as url, browser(chromium) as running:
            page = running.new_page()
            page.set_default_timeout(PATIENCE_MS)
            page.goto(url)
            version = running.version
            for number in range(rounds):
                say(f"round {number + 1} of {rounds}")
                seconds[PYTHON].append(python_seconds(program, base))
                seconds[OURS].append(page.evaluate("() => ours()"))
            for backend in BACKENDS:
                try_peer(page, backend, seconds, cannot)
    medians = {name: statistics.median(times) for name, times in seconds.items() if times}
    return {
        "chromium": version,
        "tfjs": TFJS,
        "seconds": {name: round(median, 3) for name, median in medians.items()},
        "ratio_to_python": {name: round(median / medians[PYTHON], 2) for name, median in medians.items()},
        "cannot": cannot,
    }


def try_peer(page: "Page", backend: str, seconds: dict[str, list[float]], cannot: dict[str, str]) -> None:
    """Measure TensorFlow.js on one of its backends."""
    result = page.evaluate("backend => peer(backend)", backend)
    if "seconds" in result:
        seconds.setdefault(f"TensorFlow.js, {backend}", []).append(result["seconds"])
    else:
        cannot[backend] = result["error"]


def main() -> None:
    """Read the arguments, measure, and print."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=5, help="turns of each, of which the median counts (default 5)")
    parser.add_argument("--json", action="store_true", help="one JSON document on standard output")
    add_write_option(parser, "benchmarks/README.md")
    arguments = parser.parse_args()
    if arguments.rounds < 1:
        parser.error("--rounds: expected at least 1")
    document = {"benchmark": "browser", "machine": platform.machine(), **measure(arguments.rounds)}
    if arguments.json:
        print(json.dumps(document, indent=2))
        return
    table = Table("browser", "200 examples", "seconds", f"/ {PYTHON}")
    for name, median in document["seconds"].items():
        table.add_row(name, f"{median:.3f}", f"{document['ratio_to_python'][name]:.2f}")
    table.show(arguments.write)
    for backend, why in document["cannot"].items():
        print(f"TensorFlow.js, {backend}: cannot train this model: {why}")


if __name__ == "__main__":
    main()
