"""Every invalid request has its status, code and message, and changes no data."""

import json
from urllib.parse import unquote

import pytest

from edgetrain.server.api.messages import ErrorReply
from edgetrain.server.api.refusals import CODES, UPDATES, code_of_update
from tests.helpers.api.bad_requests import DETECTIONS, ROWS, Row
from tests.helpers.api.gateway import Api

OURS = [row for row in ROWS if row.ours]


@pytest.mark.parametrize("row", OURS, ids=lambda row: row.name)
def test_a_request_is_answered_as_the_table_says(api: Api, row: Row) -> None:
    answer = api.ask(row.method, row.path, headers=row.headers, body=row.body, claims=row.claims)
    assert (answer.status, answer.error) == (row.status, row.code)
    assert answer.headers["Content-Type"] == "application/json"
    if row.code is None:
        left = (len(api.endpoints.asked), len(api.images.kept), len(api.feedback.table.items))
        assert left == ((0, 0, 1) if row.path == "/feedback" else (1, 1, 0))
        return
    problem = ErrorReply.model_validate_json(answer.body).error
    assert problem.message.isascii()
    assert 20 < len(problem.message) < 300, "one sentence, whatever was sent"
    assert answer.headers["Cache-Control"] == "no-store"
    assert (api.endpoints.asked, api.images.kept) == ([], {}), "a wrong request leaves nothing behind"
    assert (api.feedback.table.items, api.feedback.data.objects) == ({}, {})


def test_there_are_enough_of_them_and_no_two_are_called_the_same() -> None:
    bad = [row for row in ROWS if row.status >= 400]
    assert len(bad) >= 40
    assert len({row.name for row in ROWS}) == len(ROWS)
    assert not [row for row in ROWS if row.status >= 500]


def test_every_code_of_a_callers_mistake_is_in_the_table() -> None:
    expected = {code for code, meaning in CODES.items() if meaning.status < 500}
    made_by_two = {"already_reviewed", "run_input_differs"}  # test_feedback.py, test_runs.py
    devices = {"enrolment_refused", "not_rolled_out", "token_for_reading", "token_used"}  # test_devices.py
    devices |= {"version_closed"}  # test_downloads.py
    devices |= {"upgrade_needed"}  # tests/unit/clients/device/test_inputs.py
    rounds = {code_of_update(update.__name__) for update in UPDATES} | {  # test_contributions.py
        *("client_set_aside", "too_many_browsers", "ticket_unknown", "ticket_of_another", "ticket_used"),
        *("update_late", "update_too_large"),
    }
    sites = {"not_a_site", "not_a_device"}  # tests/unit/clients/site/test_membership.py
    files = {"prediction_file_not_found", "version_changed"}  # test_prediction_files.py
    operators = {  # test_console.py, test_releases.py, test_fleet.py
        *(
            "not_an_operator",
            "not_a_detector",
            "worse_than_constant",
            "worse_than_live",
            "promotion_not_found",
            "version_damaged",
        ),
        *("signing_disabled", "nothing_to_roll_back", "rollout_changed", "counts_not_shared"),
        *("device_not_found", "site_not_found", "name_taken", "not_confirmed", "revoked"),
    }
    operators |= {"schedule_invalid", "schedule_not_found"}  # test_schedules.py
    operators |= {"changed_meanwhile", "key_reused", "outcome_unknown"}  # test_actions.py
    assert {row.code for row in ROWS} - {None} == expected - made_by_two - devices - rounds - sites - operators - files


def test_the_code_does_not_use_api_gateways_own_errors() -> None:
    assert {(row.status, row.token != "good") for row in ROWS if not row.ours} == {
        (401, True),
        (403, True),
        (404, False),
        (413, False),
    }


def named(name: str) -> Row:
    (row,) = [row for row in ROWS if row.name == name]
    return row


@pytest.mark.parametrize(
    "name", ["name with ../", "name with a line break", "name in another script", "the longest name"]
)
def test_a_name_is_metadata_and_never_a_path_or_a_header(api: Api, name: str) -> None:
    row = named(f"right: {name}")
    answer = api.ask("POST", DETECTIONS, headers=row.headers, body=row.body)
    ((key, (_, _, kept)),) = api.images.kept.items()
    assert key == f"incoming/{answer.headers['X-Picture-Id']}.jpg"
    assert kept.isascii()
    assert kept.isprintable()
    assert "/" not in kept
    assert len(kept) <= 1024
    assert json.loads(row.body)["name"].startswith(unquote(kept))
    assert not [value for value in answer.headers.values() if "Injected" in value or "\n" in value]
