"""The overview's lists find the newest runs and versions without reading a long history."""

import json

from edgetrain import keys, limits
from edgetrain.contracts import RunRow
from edgetrain.contracts.metrics import CONSTANT_AP50
from edgetrain.server.api.runs.status import Runs
from tests.helpers.api.console import Console


def test_the_newest_runs_are_found_whatever_their_ids(monkeypatch):
    monkeypatch.setattr(limits, "OVERVIEW_RUNS", 2)
    monkeypatch.setattr(limits, "RUNS_PAGE", 3)
    console = Console()
    table = console.stores.state_table
    for second, name in enumerate("azbcym"):
        arn = console.executions.start(name, "{}")
        table.run_rows[name] = RunRow(
            run_id=name, task="toy", status="SUCCEEDED", execution_arn=arn, created_at=str(second), rounds=1
        )
    console.executions.start("refused", "{}")
    assert [row.run_id for row in Runs(table, console.executions).list_recent_rows()] == [*"myba"]


def test_the_newest_version_is_neither_deleted_nor_unfinished():
    console = Console()
    for version in (1, 2, 3):
        console.cloud.publish(version)
    for version, name in ((1, keys.DELETED_FILE), (3, keys.DELETED_FILE), (4, keys.MODEL_FILE)):
        console.cloud.versions.put(keys.model_file("objects", version, name), b"")
    console.cloud.versions.put(keys.model_file("unfinished", 1, keys.MODEL_FILE), b"")
    (whole,), (quick,) = (
        json.loads(console.ask("GET", path).body)["models"] for path in ("/models", "/models?view=overview")
    )
    assert (whole["newest"], whole["versions"], quick) == (2, 1, whole | {"versions": 2})


def test_a_task_is_listed_with_its_newest_and_its_live_version_in_brief():
    console = Console()
    for version, ap50 in ((1, 0.5), (2, 0.6), (3, 0.1)):
        manifest = console.cloud.publish(version).model_copy(update={"metrics": {"ap50": ap50, CONSTANT_AP50: 0.2}})
        key = keys.model_file("objects", version, keys.MANIFEST_FILE)
        console.cloud.versions.put(key, manifest.model_dump_json().encode())
    (model,) = console.ask("GET", "/models?view=overview&task=objects").json["models"]
    newest, live = model["summaries"]
    assert (live["version"], live["result"]["value"], live["warning"]) == (1, 0.5, None)
    assert (newest["version"], newest["result"]["value"]) == (3, 0.1)
    assert "poor detector" in newest["warning"]
    assert console.ask("GET", "/models?task=other").json["models"] == []
