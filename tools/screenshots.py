"""Take the screenshots in docs/images from real runs: `python -m tools.screenshots`.

This needs Chromium, and starts a separate embedded cloud in build/screenshots. Afterwards, compare the images with
their alternative texts.
"""

import io
import secrets
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

import numpy as np
import pandas as pd
from PIL import Image
from playwright.sync_api import Locator, Page

import edgetrain
from edgetrain.cli import console
from edgetrain.cli.browser import PROGRAMS, browser, find_browser
from edgetrain.cli.demos.browsers import DRAWN, PERSON, STACKS
from edgetrain.cli.demos.federation import ALPHA, SEED, TASK, deployed_cloud
from edgetrain.cli.demos.learn_page import LearnPage
from edgetrain.cli.demos.see import COCO_SCENE, DESKTOP
from edgetrain.cli.demos.see_page import SeePage, signed_in
from edgetrain.cli.steps import Steps
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.federation import Federation, connect
from edgetrain.contracts.scopes import OPERATORS
from edgetrain.importing.imports import import_task
from edgetrain.operating.setup.finishing import set_up
from edgetrain.operating.users.accounts import invite
from edgetrain.operating.users.sign_in import connect_sign_in
from edgetrain.runs.following import RunWatcher, follow_run, why_it_failed
from edgetrain.server.state.starting import start_or_resume
from edgetrain.tasks.partition import Split
from edgetrain.tasks.registry import get_task

ROOT: Final = Path(__file__).resolve().parents[1]
PATIENCE_MS: Final = 300_000
#: The README's first command.
FIRST_RUN: Final = "edgetrain simulate --task digits --clients 20 --rounds 10 --save trial"
#: The runs that the console compares. A private run needs many clients.
CLIENTS: Final = 100
COMMON_INPUT: Final = {"task": TASK, "rounds": 15, "clients_per_round": 20}
RUNS: Final[dict[str, dict[str, Any]]] = {
    "private": {"clients_per_round": 50, "privacy": {"epsilon": 8, "clip_norm": 0.5}, "secure_aggregation": True},
    "median": {"strategy": {"name": "median"}},
    "adaptive": {"strategy": {"name": "fedadam"}},
    "baseline": {},
}
#: The task whose page the README shows, and the rounds of each of its versions.
PUMPS: Final = "pumps"
PUMP_ROUNDS: Final = (1, 2, 4, 8)
PUMP_DEVICES: Final = 5
PUMP_READINGS: Final = 500


def save_image(name: str, screenshot: bytes) -> None:
    """Write a screenshot to docs/images, in a small file: a JPEG, or a PNG with 256 colours."""
    image = Image.open(io.BytesIO(screenshot)).convert("RGB")
    path = ROOT / "docs" / "images" / name
    if path.suffix == ".jpg":
        image.save(path, quality=80, subsampling=0, optimize=True)
    else:
        image.quantize(method=Image.Quantize.MAXCOVERAGE, kmeans=1).save(path, optimize=True)


def capture_down_to(page: Page, heading: str) -> bytes:
    """Return a screenshot from the page's top to the end of the section with this heading."""
    return capture_down_to_part(page, page.get_by_role("heading", name=heading).locator(".."))


def capture_down_to_part(page: Page, part: Locator) -> bytes:
    """Return a screenshot from the page's top to the end of one of its parts."""
    height = part.evaluate("part => part.getBoundingClientRect().bottom + scrollY + 12")
    return page.screenshot(full_page=True, clip={"x": 0, "y": 0, "width": DESKTOP["width"], "height": height})


def capture_report(page: Page) -> None:
    """Run the README's first command, and save its report's beginning and charts."""
    with TemporaryDirectory() as folder:
        subprocess.run([sys.executable, "-m", *FIRST_RUN.split()], cwd=folder, check=True)
        page.goto(Path(folder, "trial", "report.html").as_uri())
    save_image("report.png", capture_down_to(page, "How good it is"))
    save_image("first-run.png", page.get_by_role("region", name="Training results").locator(".charts").screenshot())


def capture_detection(app: SeePage) -> None:
    """Save the web app's answer for a sample photograph."""
    app.choose_sample(COCO_SCENE.name)
    app.wait_until_found()
    save_image("see.jpg", app.page.screenshot(full_page=True))


def train_runs(federation: Federation) -> None:
    """Train the runs that the console compares."""
    import_task(federation, get_task(TASK), Split(clients=CLIENTS, alpha=ALPHA, seed=SEED), progress=console.note)
    for run_id, settings in RUNS.items():
        run = start_or_resume(federation, {**COMMON_INPUT, **settings, "run_id": run_id})
        console.note(f"Training {run_id}")
        *_, last = follow_run(RunWatcher(federation, run), interval=2)
        if last.status != "SUCCEEDED":
            raise why_it_failed(federation, run)


def capture_runs(app: SeePage) -> None:
    """Save the comparison of the runs, and the private run's page."""
    page = app.page
    page.goto(f"{app.url}#compare/{','.join(reversed(RUNS))}")
    curves = page.locator("#compared figure").first.locator("polyline[points*=',']")
    curves.nth(len(RUNS) - 1).wait_for()
    page.get_by_text("Settings that differ").wait_for()
    private = page.get_by_role("table", name="Runs").locator("a[href='#runs/private']")
    private.wait_for()
    save_image("console.png", capture_down_to(page, "All runs"))
    private.click()
    page.get_by_text("estimated cost", exact=True).wait_for()
    save_image("watch.png", capture_down_to(page, "Training results"))


def capture_handwriting(page: Page, federation: Federation) -> None:
    """Draw digits, train on them in three rounds, and save the tab."""
    tab = LearnPage(page)
    tab.draw_all(DRAWN[0])
    tab.sketch("2", slant=-0.1)
    page.get_by_label("This is a").select_option("2")
    start_or_resume(federation, {"task": TASK, "rounds": 3, "cohort": {"lambda": 6, "device": 1}})
    tab.join.click()
    page.get_by_text("Round 3: your update counts.").wait_for()
    save_image("learn.png", page.screenshot(full_page=True))


def run_command(*words: str | Path) -> None:
    """Run `edgetrain` with these arguments."""
    subprocess.run([sys.executable, "-m", "edgetrain", *map(str, words)], check=True)


def write_readings(folder: Path, seed: int) -> Path:
    """Write made-up readings of a pump to a new folder, and return the file."""
    random = np.random.default_rng(seed)
    heat, vibration = random.normal(size=(2, PUMP_READINGS))
    is_worn = heat * vibration + 0.5 * heat + random.normal(0, 0.1, PUMP_READINGS) > 0.1
    table = {"heat": 65 + 8 * heat, "vibration": 2.5 + 0.5 * vibration, "state": np.where(is_worn, "worn", "ok")}
    folder.mkdir(parents=True)
    pd.DataFrame(table).round(2).to_csv(folder / "readings.csv", index=False)
    return folder / "readings.csv"


def capture_task(app: SeePage, data_dir: Path, folder: Path) -> None:
    """Train versions of a task on devices, roll the last one out to some of them, and save the task's page."""
    deployment = edgetrain.connect(data_dir=data_dir, progress=False)
    file = folder / f"{PUMPS}.py"
    run_command("tasks", "new", PUMPS, "--sample", write_readings(folder / "sample", 0), "--out", file)
    deployment.build(file, folder / "built")
    enrolment = deployment.devices.enrol(PUMPS, count=PUMP_DEVICES)
    with ExitStack() as running:
        devices = []
        for number in range(1, PUMP_DEVICES + 1):
            own = folder / f"device-{number}"
            run_command("device", "enrol", "--api", str(enrolment.api), "--code", enrolment.code, "--folder", own)
            readings = write_readings(folder / f"readings-{number}", number).parent
            devices.append(running.enter_context(edgetrain.Device(PUMPS, own, train=readings, every=1)))
        for rounds in PUMP_ROUNDS:
            deployment.federate(PUMPS, rounds=rounds, devices=PUMP_DEVICES).wait()
        last = len(PUMP_ROUNDS)
        deployment.models.promote(PUMPS, last)
        for version, percent in ((last - 1, 100), (last, 50)):
            deployment.models.rollout(PUMPS, version, percent=percent)
            for device in devices:
                device.update()
        app.page.goto(f"{app.url}#tasks/{PUMPS}")
        fleet = app.page.get_by_role("list", name="Devices by version and health")
        fleet.filter(has_text=f"Version {last}", has_not_text="waiting").wait_for()
        charts = app.page.locator(".task-charts")
        save_image("task.png", capture_down_to_part(app.page, charts))


def main() -> None:
    """Take all screenshots."""
    program = find_browser()
    if program is None:
        raise SystemExit(f"no browser found: install one of {', '.join(PROGRAMS)}")
    with ExitStack() as running:
        cloud = deployed_cloud(running, Steps(2), ROOT / "build" / "screenshots", STACKS)
        connection = Connection.embedded(cloud.endpoint)
        federation = connect(connection)
        url = str(set_up(connection, console.note).web_url)
        password = f"Screenshots-1-{secrets.token_hex(8)}"
        invite(connect_sign_in(connection), PERSON, password=password, groups=[OPERATORS])
        chromium = running.enter_context(browser(program))
        options = {"viewport": DESKTOP, "reduced_motion": "reduce"}
        app = running.enter_context(signed_in(chromium, url, PERSON, password, PATIENCE_MS, options))
        capture_detection(app)
        train_runs(federation)
        capture_handwriting(app.page, federation)
        capture_runs(app)
        capture_task(app, cloud.data_dir, Path(running.enter_context(TemporaryDirectory())))
        capture_report(app.page)


if __name__ == "__main__":
    main()
