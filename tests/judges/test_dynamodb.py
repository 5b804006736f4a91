"""MiniStack's DynamoDB gets the requests of the part's earlier tests, and has to answer as the embedded cloud did."""

import json
from collections import Counter
from decimal import Decimal
from typing import Any

import pytest

from localcloud.iam.composed import read_lines

TRANSACTION = "TransactWriteItems"
FAILED = "ConditionalCheckFailed"
#: Settings of tables are not replayed: with a time to live, the judge would delete items by its own clock.
REPLAYED = ("CreateTable", "DeleteTable", "Item", "Items", "Query", "Scan")


@pytest.fixture(scope="module")
def recorded(cloud):
    return [line for line in read_lines(cloud.decisions, "operation") if line["operation"].endswith(REPLAYED)]


def normalise_value(value: dict[str, Any]) -> Any:
    """Remove the spelling of numbers and the order of sets."""
    match list(value.items()):
        case [("N", str(number))]:
            return Decimal(number)
        case [("SS" | "BS" | "NS" as kind, list(members))]:
            return {kind: sorted(map(Decimal, members) if kind == "NS" else members)}
    return dict(sorted(value.items()))


def outcome_of(line: dict[str, Any]) -> tuple[int, Any]:
    """Return what a caller may rely on: an error's codes but not its text, and a batch's items but not their order."""
    answer = json.loads(line["answer"], object_hook=normalise_value)
    if "__type" in answer:
        reasons = [(reason["Code"], reason.get("Item")) for reason in answer.get("CancellationReasons", ())]
        return line["status"], (answer["__type"].rpartition("#")[2], reasons, answer.get("Item"))
    if isinstance(answer.get("Responses"), dict):
        answer["Responses"] = {table: sorted(items, key=repr) for table, items in answer["Responses"].items()}
    ignored = ("ConsumedCapacity", "TableDescription")
    return line["status"], {name: value for name, value in answer.items() if name not in ignored and value != {}}


def find_differences(judge, lines):
    return [
        {"at": at, **ours, "judge": theirs}
        for at, (ours, theirs) in enumerate(zip(lines, judge(lines), strict=True))
        if outcome_of(ours) != outcome_of(theirs)
    ]


def test_the_recording_has_each_kind_of_request(recorded):
    counts = Counter((line["operation"], line["status"]) for line in recorded)
    at_least = Counter({(name, 200): 50 for name in ("GetItem", "PutItem", "UpdateItem", "Query", TRANSACTION)})
    at_least.update([("PutItem", 400), ("UpdateItem", 400), ("BatchGetItem", 200)])
    assert not at_least - counts, "these tests need the others of their part: make test-judges"


def test_the_recording_has_receipts_that_the_round_or_the_ticket_refused(recorded):
    answers = [json.loads(line["answer"]) for line in recorded if line["operation"] == TRANSACTION]
    codes = {tuple(reason["Code"] for reason in answer.get("CancellationReasons", ())) for answer in answers}
    assert codes >= {(FAILED, "None"), ("None", FAILED), (FAILED, FAILED)}


def test_the_judge_gives_the_same_answers(ministack, recorded):
    differences = find_differences(ministack, recorded)
    assert not differences, f"{len(differences)} of {len(recorded)} differ: {json.dumps(differences[:3], indent=1)}"


@pytest.mark.parametrize(
    ("operation", "status", "field", "old", "new"),
    [
        ("GetItem", 200, "answer", '"N": "', '"N": "1'),
        (TRANSACTION, 200, "request", "#received < :goal", "#received > :goal"),
        (TRANSACTION, 400, "answer", '"None"', f'"{FAILED}"'),
    ],
)
def test_the_judge_notices_an_altered_record(ministack, recorded, operation, status, field, old, new):
    at, line = next(
        (at, line)
        for at, line in enumerate(recorded)
        if (line["operation"], line["status"]) == (operation, status) and old in line[field]
    )
    altered = [*recorded[:at], line | {field: line[field].replace(old, new)}]
    assert [difference["at"] for difference in find_differences(ministack, altered)] == [at]
