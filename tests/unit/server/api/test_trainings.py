"""Central trainings for the console."""

import pytest

from edgetrain import keys, limits
from edgetrain.contracts import TrainingRecord
from edgetrain.contracts.deletions import DeletionMark
from edgetrain.storage.base import read_record, write_record
from edgetrain.storage.executions import Execution
from tests.helpers.api.console import Console
from tests.helpers.reports.trainings import HISTORY, ID, SCORES, Trained, begun, score


def test_a_training_from_its_start_to_its_promotion() -> None:
    trained = begun()
    console = Console(trained.stores)
    (found,) = console.ask("GET", "/trainings").json["trainings"]
    assert (found["status"], found["result"], found["input"]["epochs"]) == ("UNFINISHED", None, 12)
    score(trained)
    trained.end("PROMOTED", version=2)
    (listed,), (alone,) = (console.ask("GET", path).json["trainings"] for path in ("/trainings", f"/trainings?id={ID}"))
    assert (listed["status"], listed["version"], listed["why"]) == ("PROMOTED", 2, "endpoint e serves it")
    assert (listed["result"]["value"], listed["live_value"]) == (SCORES["ap50"], 0.7)
    assert (listed["history"], alone) == ([], listed | {"history": list(HISTORY)})
    assert console.ask("GET", "/trainings?id=never").json["trainings"] == []
    assert "deleted_at" not in listed
    trained.put(keys.DELETED_FILE, DeletionMark(deleted_at="2030-01-01"))
    assert console.ask("GET", "/trainings").json["trainings"][0]["deleted_at"] == "2030-01-01"


def with_execution(trained: Trained, status: str) -> Console:
    arn = read_record(trained.stores.runs, keys.training_file(ID, keys.TRAINING_FILE), TrainingRecord).execution_arn
    console = Console(trained.stores)
    console.executions.known[arn] = Execution(arn, status)
    return console


@pytest.mark.parametrize("status", ["RUNNING", "ABORTED", "TIMED_OUT", "FAILED"])
def test_a_training_without_an_outcome_has_the_status_of_its_execution(status: str) -> None:
    (found,) = with_execution(begun(), status).ask("GET", "/trainings").json["trainings"]
    assert found["status"] == status


def test_an_outcome_counts_even_if_it_is_recorded_during_the_request() -> None:
    trained = begun()
    console = with_execution(trained, "SUCCEEDED")
    console.executions.on_look = lambda: trained.end("PROMOTED", version=2)
    assert console.ask("GET", "/trainings").json["trainings"][0]["status"] == "PROMOTED"


def test_the_newest_training_comes_first_and_a_page_leads_to_the_next() -> None:
    stores = begun().stores
    first = read_record(stores.runs, keys.training_file(ID, keys.TRAINING_FILE), TrainingRecord)
    for day in range(2, limits.RUNS_PAGE + 2):
        record = first.model_copy(update={"training_id": f"t{day}", "created_at": f"2026-12-{day:02d}T10:00:00+00:00"})
        write_record(stores.runs, keys.training_file(record.training_id, keys.TRAINING_FILE), record)
    console = Console(stores)
    page = console.ask("GET", "/trainings").json
    assert [one["training_id"] for one in page["trainings"]] == [
        f"t{day}" for day in range(limits.RUNS_PAGE + 1, 1, -1)
    ]
    rest = console.ask("GET", f"/trainings?next={page['next']}").json
    assert ([one["training_id"] for one in rest["trainings"]], rest["next"]) == ([ID], None)


def test_trainings_are_numbered_and_selected_by_task() -> None:
    stores = begun().stores
    first = read_record(stores.runs, keys.training_file(ID, keys.TRAINING_FILE), TrainingRecord)
    for day, name, task in ((2, "z", first.task), (3, "y", "another"), (4, "x", first.task)):
        changed = {"training_id": name, "task": task, "created_at": f"2026-12-{day:02d}T10:00:00+00:00"}
        write_record(stores.runs, keys.training_file(name, keys.TRAINING_FILE), first.model_copy(update=changed))

    def list_numbers(query: str) -> list[tuple[str, int]]:
        page = Console(stores).ask("GET", f"/trainings?{query}").json
        return [(one["training_id"], one["number"]) for one in page["trainings"]]

    assert list_numbers(f"task={first.task}") == [("x", 3), ("z", 2), (ID, 1)]
    assert list_numbers("task=another") == [("y", 1)]
    assert list_numbers("id=z") == [("z", 2)]
