"""Search a whole cloud and its answers for planted people.

What is found has to be in the manual's table of who sees what.
"""

import json
import re
from collections.abc import Callable
from datetime import UTC, datetime
from fnmatch import fnmatchcase
from functools import cache, partial
from typing import NamedTuple

import numpy as np

from edgetrain import DataOptions, keys
from edgetrain.cloud.ticks import invoke_tick
from edgetrain.common.reporter import SILENT
from edgetrain.contracts import RunRecord, TaskSpec
from edgetrain.federated.learners.registry import LEARNERS
from edgetrain.inputs.declarations import find_kind
from edgetrain.inputs.registry import KINDS
from edgetrain.sdk.deployment import Deployment
from edgetrain.storage.base import read_record
from tests.helpers import planted
from tests.helpers.cloud.traces import contents
from tests.helpers.planted import CALLERS_NUMBER, CALLERS_PATTERN, CALLERS_WORD, CLIENTS, PLANTED, Search, search_folder
from tests.helpers.project import ROOT


class Case(NamedTuple):
    """How a task's data are written, imported and trained on, and a caller's request with its media type."""

    write: Callable
    format: str
    options: dict
    model: str | None
    request: tuple[str, str | bytes]
    rounds: int = 1
    download: str = "files"


RNG = np.random.default_rng(0)
ROW = f"{CALLERS_NUMBER},{CALLERS_NUMBER}"
#: Routes for single feedback, promotions or a caller's own file, and those that give clients links to stored objects.
UNSEARCHED = re.compile(r"\{id\}|\{file\}|^/device/|^/tasks/next")
#: The objects that users or clients download.
SHARED = re.compile(r"models/|programs/|runs/[^/]+/globals/")
PREFIX = "planted-"
TABLE = ("text/csv", f"balance,debt,job,remark\n{ROW},{CALLERS_WORD},{CALLERS_WORD}\n")
CASES = {
    # Each of four rounds refines the grid. Beside text it is too coarse to reach single values.
    "planted-table": Case(planted.write_table, "csv", {"test_last": True}, "trees", TABLE, rounds=4, download="onnx"),
    "planted-regression": Case(planted.write_table, "csv", {"test_last": True}, "regression", TABLE, rounds=4),
    "planted-text": Case(
        planted.write_table, "csv", {"test_last": True, "text_column": "remark"}, "trees", TABLE, rounds=2
    ),
    "planted-arrays": Case(
        planted.write_arrays, "npz", {"test_last": True}, None, ("application/json", f'{{"instances": [[{ROW}]]}}')
    ),
    "planted-log": Case(
        planted.write_log,
        "csv",
        {"test_last": True, "window": "1s", "hop": "1s"},
        None,
        ("text/csv", "time,balance,debt\n" + "".join(f"{row / 10},{ROW}\n" for row in range(10))),
    ),
    "planted-images": Case(
        partial(planted.write_classes, planted.encode_image, "png"),
        "images",
        {},
        "small",
        ("image/png", planted.encode_image(RNG, CALLERS_PATTERN)),
    ),
    "planted-sounds": Case(
        partial(planted.write_classes, planted.encode_sound, "wav"),
        "audio",
        {},
        "small",
        ("audio/wav", planted.encode_sound(RNG, CALLERS_PATTERN)),
    ),
}


def read_table(*, after_erasure):
    """Return the manual's patterns of places, each with a kind of value that it may have,
    and with whether users or clients see it.
    """
    section = (ROOT / "docs/reference/privacy.md").read_text().split("## Who sees what")[1].split("\n## ")[0]
    rows = [line.strip("| ").split(" | ") for line in section.splitlines() if line.startswith("| ")][2:]
    return {
        (pattern, kind, not who.startswith("only"))
        for places, kinds, who, erasure in rows
        for pattern in re.findall("`(.+?)`", places)
        for kind in kinds.split(", ")
        if not after_erasure or erasure == "stays"
    }


def is_covered(finding, entry):
    place, kind, is_shared = finding
    pattern, listed_kind, may_be_shared = entry
    return kind == listed_kind and fnmatchcase(place, pattern) and (may_be_shared or not is_shared)


def compare_with_table(found, *, after_erasure):
    """Check that the table has all that was found, and that the search has found all that the table has."""
    table = read_table(after_erasure=after_erasure)
    pairs = [(one, entry) for one in found for entry in table if is_covered(one, entry)]
    assert sorted(found - {one for one, _ in pairs}) == []
    assert sorted(table - {entry for _, entry in pairs}) == []


def train_all(deployment, folder):
    """Import, train, save, download and promote each case. A run has the name of its task."""
    from keras import Input, Sequential, layers

    (folder / "written" / planted.NAMED_FILE).write_text(f"a note on {planted.WORD}")
    runs = []
    for task, case in CASES.items():
        (folder / task).mkdir()
        for client in CLIENTS:
            case.write(folder / task, client)
        data = DataOptions(**{case.format: folder / task}, test_share=0.45, **case.options)
        if case.format == "npz":  # no task is generated from arrays
            model = Sequential([Input((2,)), layers.Rescaling(1e-7), layers.Dense(2)])
            deployment.import_data(model, name=task, data=data, labels=["0", "1"])
        else:
            deployment.import_data(task, data=data, model=case.model)
        runs.append(deployment.federate(task, run_id=task, rounds=case.rounds, secure_aggregation=False))
    for task, run in zip(CASES, runs, strict=True):
        run.wait().save(folder / "written" / task / "saved")
        deployment.models.download(task, folder / "written" / task / "downloaded", format=CASES[task].download)
        deployment.models.promote(task, 1)


def list_answers(api, deployment, tokens):
    """Yield a prediction and the report of each case, and what every route for reading gives to a user and to an
    administrator.

    Each comes with its place, and with whether an ordinary user gets it.
    """
    paths = json.loads((ROOT / "docs/openapi.json").read_text())["paths"]
    readable = [path for path, methods in paths.items() if "get" in methods and not UNSEARCHED.search(path)]
    filled = {path.format(task=task, run=task, version=1) for task in CASES for path in readable}
    for path in sorted(filled):
        for caller, headers in tokens.items():
            reply = api.request("GET", path, headers=headers)
            assert reply.status_code in (200, 403), (path, reply.text)
            yield f"GET {path}", reply.content, caller == "user"
    for task, case in CASES.items():
        media_type, body = case.request
        headers = {**tokens["user"], "Content-Type": media_type}
        reply = api.request("POST", f"/predictions?task={task}", data=body, headers=headers)
        assert reply.status_code == 200, reply.text
        yield "POST /predictions", reply.content, True
        yield "edgetrain report", deployment.report(task).encode(), True
        yield "edgetrain report --with-examples", deployment.report(task, with_examples=True).encode(), False


def list_stored(connection, since):
    """Yield objects, rows, logs and executions, as `list_answers` does.

    Other tests may have left rows with small counts.
    """
    for place, body in contents(connection, since):
        if place.startswith("bucket "):
            key = place.split(" ", 2)[2]
            yield key, body, bool(SHARED.match(key))
        elif b"histograms" not in body or PREFIX.encode() in body:
            yield place, body, False


def test_a_persons_values_are_only_where_the_manual_says_also_after_an_erasure(api, tmp_path, monkeypatch):
    (written := tmp_path / "written").mkdir()
    monkeypatch.chdir(written)
    connection = api.cloud.connection
    since = datetime.now(UTC)
    deployment = Deployment(lambda: connection, SILENT)
    train_all(deployment, tmp_path)
    assert search_folder(written) == {planted.NAMED_FILE: {"words"}}

    models = api.cloud.federation.models
    specs = [read_record(models, keys.model_file(task, 1, keys.SPEC_FILE), TaskSpec) for task in CASES]
    assert {find_kind(spec).name for spec in specs} == {kind.name for kind in KINDS}
    runs = [read_record(api.cloud.federation.runs, keys.run_record(task), RunRecord) for task in CASES]
    assert {run.learner and run.learner.name for run in runs} == {None, *LEARNERS}
    references = [json.loads(models.get(keys.model_file(task, 1, keys.REFERENCE_FILE))) for task in CASES]
    histograms = [one for reference in references for one in reference["counts"]["histograms"]]
    find = cache(
        Search(
            (one["centre"], one["scale"]) for one in histograms if (one["subject"], one["name"]) == ("column", "debt")
        ).find
    )
    scopes = {"user": ("edgetrain/predict", "edgetrain/detect", "edgetrain/contribute"), "admin": ("edgetrain/admin",)}
    tokens = {name: {"Authorization": f"Bearer {api.token_of(api.new_client(*own))}"} for name, own in scopes.items()}

    def search():
        places = [*list_answers(api, deployment, tokens), *list_stored(connection, since)]
        return {(place, kind, is_shared) for place, body, is_shared in places for kind in find(body)}

    compare_with_table(search(), after_erasure=False)
    # With these rows the endpoint has enough answers to store counts, among which is the caller's.
    deployment.predict("planted-table", tmp_path / "planted-table" / f"{PLANTED}.csv")
    assert "planted-table" in {one.task for _, one in api.cloud.federation.devices.monitoring.read_received()}
    invoke_tick(connection, "WatchFleet")
    for task in CASES:
        deployment.erase(task, PLANTED)
    compare_with_table(search(), after_erasure=True)
