"""The tab Predict, as a user sees it, and the versions that it offers."""

import csv
import hashlib
import io
import json
from contextlib import contextmanager
from pathlib import Path

import pytest
from playwright.sync_api import Locator, Page, expect

from edgetrain import keys
from edgetrain.contracts import FileEntry, Manifest, ServedPointer
from tests.helpers.browser.site import SCREENS
from tests.helpers.browser.views import FOLDER

VERSIONS = Path(__file__).parents[3] / "web" / "tests" / "golden" / "versions"
PLACES = ("the service", "this device")
NOW = "2026-01-01T00:00:00+00:00"


class PredictPage:
    def __init__(self, page: Page, url: str, task: str) -> None:
        self.page = page
        page.goto(f"{url}/#predict/{task}")
        expect(page.get_by_role("combobox", name="Model")).to_have_value(task)
        self.status = page.locator("#prediction-status")
        self.answers = page.get_by_role("table", name="Answers")
        self.switch = page.get_by_role("switch", name="On this device")

    def run_on(self, where: str) -> None:
        """Choose `this device` or `the service`."""
        self.switch.set_checked(where == "this device")

    def field(self, name: str) -> Locator:
        return self.page.get_by_label(name, exact=True)

    def type(self, values: dict[str, str]) -> None:
        for name, value in values.items():
            self.field(name).fill(value)
        self.press("Predict")

    def press(self, button: str) -> None:
        self.page.get_by_role("button", name=button).click()

    def choose(self, file: Path) -> None:
        self.page.locator("#at-predict input[type=file]").set_input_files(file)

    def answered(self, words: str) -> None:
        expect(self.status).to_contain_text(words)

    def saved(self) -> list[list[str]]:
        """Save the answers, and return the file's rows."""
        with self.page.expect_download() as download:
            self.page.get_by_role("button", name="Save as CSV").click()
        text = download.value.path().read_text(encoding="utf-8-sig")
        return [*csv.reader(io.StringIO(text))]

    def numbers(self, labels: int) -> list[list[float]]:
        """Return the probabilities or predicted numbers of each row or step."""
        return [[float(cell) for cell in row[-labels:]] for row in self.saved()[1:]]


@pytest.fixture(scope="module")
def served(site):
    """Serve the golden versions, and `unsound`, whose self-test expects another answer."""
    tasks = {folder.name: {file.name: file.read_bytes() for file in folder.iterdir()} for folder in VERSIONS.iterdir()}
    test = json.loads(tasks["prices"][keys.SELF_TEST_FILE])
    wrong = json.dumps({**test, "answer": [-number for number in test["answer"]]}).encode()
    tasks["unsound"] = {**tasks["prices"], keys.SELF_TEST_FILE: wrong}
    with serving(site, tasks):
        yield


def serve_version(site, task, version, bodies):
    """Publish files as a version, and make it live."""
    models = site.api.cloud.federation.models
    files = []
    for name, body in bodies.items():
        key = keys.model_file(task, version, name)
        files.append(FileEntry(name=name, key=key, sha256=hashlib.sha256(body).hexdigest(), size=len(body)))
        models.put_once(key, body)
    manifest = Manifest(task=task, version=version, created_at=NOW, files=tuple(files), metrics={}, lineage={})
    models.put_once(keys.model_file(task, version, keys.MANIFEST_FILE), written := manifest.model_dump_json().encode())
    checksum = hashlib.sha256(written).hexdigest()
    pointer = ServedPointer(task=task, version=version, manifest_sha256=checksum, promoted_at=NOW)
    models.put(keys.served_pointer(task), pointer.model_dump_json().encode())


@contextmanager
def serving(site, tasks):
    """Serve each task's files as its version 1."""
    models = site.api.cloud.federation.models
    for task, bodies in tasks.items():
        serve_version(site, task, 1, bodies)
    try:
        yield
    finally:
        s3 = site.api.cloud.connection.client("s3")
        for key in [key for task in tasks for key in models.keys(keys.models_prefix(task))]:
            s3.delete_object(Bucket=site.api.outputs.models_bucket, Key=key)


@pytest.fixture
def phone(site, see, served):
    """Return a function that opens a task. `sent` has the requests that are not a GET."""
    tested = see(**SCREENS["phone"])
    tab = tested.page
    sent = []
    tab.context.on("request", lambda request: request.method == "GET" or sent.append(request.url))

    def go(task):
        return PredictPage(tab, site.url, task)

    go.sent = sent
    go.tested = tested
    return go


def list_stored_files(site):
    """Return the keys that files for predictions have left in the cloud, also those that could be recovered."""
    return [one.key for one in site.api.cloud.federation.runs.versions(keys.PREDICTIONS_PREFIX)]


def look_at(page, name):
    assert page.page.evaluate("() => document.documentElement.scrollWidth") <= SCREENS["phone"]["viewport"]["width"]
    FOLDER.mkdir(parents=True, exist_ok=True)
    page.page.screenshot(path=FOLDER / f"predict-{name}.png", full_page=True)
