"""Central trainings for the console."""

from edgetrain import keys, limits
from edgetrain.contracts import TrainingRecord
from edgetrain.stores.base import read_record, write_record
from tests.unit.api.console import Console
from tests.unit.reporting.trainings import HISTORY, ID, SCORES, begun, score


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
