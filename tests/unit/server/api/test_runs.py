"""Follow runs: the returned information, permissions, and the number of requests to stores."""

import json
from dataclasses import replace
from datetime import UTC, datetime

import pytest

from edgetrain import keys, limits
from edgetrain.contracts import (
    ClosedRound,
    EvaluatedRound,
    MetricSpread,
    OpenRound,
    Receipt,
    Refusal,
    ReportedRound,
    RowResult,
    RunRow,
    SiteJob,
    SiteOutcome,
    SiteResult,
    SiteTerms,
    TicketRow,
)
from edgetrain.server.api.runs import watched_rounds
from edgetrain.server.api.runs.messages import RunList, RunPrivacy, Waiting, WatchedRun
from edgetrain.server.api.runs.reasons import OTHERS, UNKNOWN, reason_of
from edgetrain.server.api.runs.status import ASKING_SECONDS, RUNNING_SECONDS
from edgetrain.server.history.redaction import LEFT_OUT
from edgetrain.server.state.fleet.tickets import Opened
from edgetrain.storage.base import read_record, write_record
from edgetrain.storage.executions import Execution
from tests.helpers.api.bad_requests import JSON
from tests.helpers.api.gateway import Answer, Api
from tests.helpers.fakes.federation import ARN, DIGEST, PlayedRun, names

ADMIN = {"cognito:groups": "[reviewers admins]"}
#: A row as it was stored before rows had a strategy and a result.
EARLIER_ROW = (
    '{"run_id":"earlier","task":"digits","status":"SUCCEEDED","execution_arn":"arn","created_at":"2026-01-01T03:04:05.000+00:00",'
    '"rounds":1,"rounds_done":1,"model_version":1,"error":null,"cause":null,"earlier_executions":[]}'
)


def start(api: Api, run_id: str, *, day: int = 1, **fields: object) -> PlayedRun:
    """Simulate StartRun for a run that begins on a day of January 2026."""
    arn = ARN + run_id
    api.federation.executions.known[arn] = Execution(arn, "RUNNING")
    run = PlayedRun.begin(api.federation, arn, {"task": "digits", "rounds": 5, **fields})
    created_at = f"2026-01-{day:02d}T03:04:05.000+00:00"
    api.federation.state_table.change_run(run_id, lambda row: row.model_copy(update={"created_at": created_at}))
    return run


def listed(api: Api, query: str = "") -> RunList:
    return RunList.model_validate_json(api.get(f"/runs{query}").body)


def watched(api: Api, run_id: str, query: str = "", **claims: str) -> WatchedRun:
    answer = api.ask("GET", f"/runs/{run_id}{query}", claims=claims)
    assert (answer.status, answer.headers["Cache-Control"]) == (200, "no-store")
    return WatchedRun.model_validate_json(answer.body)


# --- the list


def test_a_stopped_run_stays_stopped_when_aws_has_deleted_its_execution(api: Api) -> None:
    start(api, "old")
    execution = api.federation.executions.known.pop(ARN + "old")
    api.clock = datetime(2026, 4, 3, tzinfo=UTC).timestamp()
    assert [(run.run_id, run.status) for run in listed(api, "?search=stopped").runs] == [("old", "ABORTED")]
    # It was resumed, and Step Functions shows that late.
    api.federation.executions.known[execution.arn] = execution
    api.clock += RUNNING_SECONDS
    assert [run.status for run in listed(api).runs] == ["RUNNING"]


def test_the_newest_run_comes_first_and_a_page_leads_to_the_next(api: Api) -> None:
    for day in range(1, 26):
        start(api, f"run-{day}", day=day, task="digits" if day % 5 else "other")
    first = listed(api)
    assert [run.run_id for run in first.runs] == [f"run-{day}" for day in range(25, 5, -1)]
    rest = listed(api, f"?next={first.next}")
    assert ([run.run_id for run in rest.runs], rest.next) == ([f"run-{day}" for day in range(5, 0, -1)], None)
    assert {run.run_id for run in listed(api, "?task=other").runs} == {f"run-{day}" for day in range(5, 26, 5)}
    assert listed(api, "?task=never").runs == ()


@pytest.mark.parametrize(
    ("query", "expected"),
    [
        ("sort=oldest", "b-low C-high a-new"),
        ("sort=name", "a-new b-low C-high"),
        ("sort=task", "C-high b-low a-new"),
        ("sort=rounds", "b-low C-high a-new"),
        ("sort=result", "C-high b-low a-new"),
        ("search=c-HI", "C-high"),
        ("search=digit&sort=oldest", "b-low C-high"),
        ("search=nothing", ""),
    ],
)
def test_the_list_is_searched_and_sorted(api: Api, query: str, expected: str) -> None:
    low = start(api, "b-low", day=1)
    low.evaluated(1, 0.99)
    low.evaluated(2, 0.2)
    start(api, "C-high", day=2).evaluated(1, 0.9)
    start(api, "a-new", day=3, task="other")
    found = listed(api, f"?{query}")
    assert ([run.run_id for run in found.runs], found.total) == (expected.split(), len(expected.split()))


@pytest.mark.parametrize(
    ("search", "expected"),
    [
        ("FedAdam", "d c"),
        ("fedavg", "e b a"),
        ("fed", ""),
        ("running", "a"),
        ("run", ""),
        ("finished", "b"),
        ("SUCCEEDED", "b"),
        ("stopped", "c"),
        ("failed", "e d"),
        ("timed_out", "e"),
    ],
)
def test_the_search_finds_a_whole_strategy_or_status(api: Api, search: str, expected: str) -> None:
    start(api, "a", day=1)
    start(api, "b", day=2).publish(0.5)
    api.federation.executions.stop(start(api, "c", day=3, strategy={"name": "fedadam"}).arn, "by a test")
    start(api, "d", day=4, strategy={"name": "fedadam"}).fail("QuorumNotReached", "too few")
    api.federation.executions.end(start(api, "e", day=5).arn, "TIMED_OUT")
    found = listed(api, f"?search={search}")
    assert ([run.run_id for run in found.runs], found.is_complete) == (expected.split(), True)


def test_a_search_by_status_asks_for_many_executions_over_several_requests(api: Api) -> None:
    for number in range(30):
        api.federation.executions.stop(start(api, f"run-{number}").arn, "by a test")

    def slowly() -> None:
        api.clock += ASKING_SECONDS / 20

    api.federation.executions.on_look = slowly
    answers = [listed(api, "?search=stopped") for _ in range(2)]
    assert [(answer.total, answer.is_complete) for answer in answers] == [(20, False), (30, True)]


def test_rows_with_a_strategy_and_a_result_are_searched_and_sorted_among_earlier_ones(api: Api) -> None:
    """Only the records of the page are read, and those of the runs whose rows lack the last round's result."""
    table = api.federation.state_table
    for number in range(100):
        start(api, run_id := f"run-{number:02d}").evaluated(1, number / 100, clients=1)
        copies = {"strategy": "fedavg", "result": RowResult(round=1, metric="accuracy", value=number / 100)}
        table.run_rows[run_id] = table.run(run_id).model_copy(update=copies)
    start(api, "earlier").evaluated(1, 0.985)
    table.run_rows["earlier"] = RunRow.model_validate_json(EARLIER_ROW)
    PlayedRun(api.federation, "run-00", ARN, None).evaluated(2, 0.995)  # an earlier version has continued it
    reads = set[str]()
    get = api.federation.runs.get
    api.federation.runs.get = lambda key, **options: reads.add(key.split("/")[1]) or get(key, **options)
    found = listed(api, "?sort=result&search=fedavg")
    assert ([run.run_id for run in found.runs[:4]], found.total) == (["run-00", "run-99", "earlier", "run-98"], 101)
    assert reads == {run.run_id for run in found.runs}


def test_a_run_without_rounds_has_the_measured_result_with_its_noise(api: Api) -> None:
    start(api, "measuring", rounds=0, base_version=3)
    assert listed(api).runs[0].result is None
    metrics = {"loss": 2.0, "accuracy": 0.337}
    reported = ReportedRound(round=1, metrics=metrics, examples=90, sites=(), clients=(), spread={}, deviation=0.02)
    write_record(api.federation.runs, keys.reported_round("measuring", 1), reported)
    api.federation.state_table.change_run("measuring", lambda row: row.model_copy(update={"status": "SUCCEEDED"}))
    result = listed(api).runs[0].result
    assert (result.shown.name, result.value) == ("accuracy", 0.337)
    assert "noise" in result.shown.title
    assert watched(api, "measuring").run.result == result


def test_a_thousand_earlier_runs_cost_the_reads_of_one_page(api: Api) -> None:
    """Their rows have no result, so the order by result reads each run once, over several requests."""
    for number in range(1000):
        start(api, f"run-{number:03d}").evaluated(1, (number * 7 % 1000) / 1000, clients=1)
    reads = list[str]()
    get = api.federation.runs.get

    def slowly(key: str, **options: object) -> bytes:
        reads.append(key)
        api.clock += watched_rounds.READING_SECONDS / 1200
        return get(key, **options)

    api.federation.runs.get = slowly
    for query, total in (("", 1000), ("?search=run-5", 100), ("?sort=name&next=run-100", 1000)):
        reads.clear()
        found = listed(api, query)
        assert (len(found.runs), found.total, len(reads)) == (limits.RUNS_PAGE, total, 2 * limits.RUNS_PAGE)
    assert [listed(api, "?sort=result").is_complete for _ in range(2)] == [False, True]
    reads.clear()
    first = listed(api, "?sort=result")
    assert reads == []
    second = listed(api, f"?sort=result&next={first.next}")
    assert [run.result.value for run in (*first.runs, *second.runs)] == [best / 1000 for best in range(999, 959, -1)]


def test_compared_runs_come_with_the_settings_that_differ(api: Api) -> None:
    start(api, "plain")
    start(api, "fast", client={"learning_rate": 0.5}, budget_dollars=2)
    start(api, "other", seed=3)
    assert {one.setting: one.values for one in listed(api, "?ids=plain,fast").differences} == {
        "client.learning_rate": {"plain": "0.1", "fast": "0.5"},
        "budget_dollars": {"fast": "2"},
    }
    assert listed(api).differences == ()


def test_differences_name_clients_only_to_administrators_and_never_private_data(api: Api) -> None:
    start(api, "sites", sites=["north", "south"])
    start(api, "named", rounds=1, clients_per_round=1, cohorts=[["client-03"]])
    start(api, "private", privacy={"epsilon": 8})
    public, full = (api.ask("GET", "/runs?ids=sites,named,private", claims=claims) for claims in ({}, ADMIN))
    assert [(name in public.body, name in full.body) for name in ("north", "client-03")] == [(False, True)] * 2
    values = {one["setting"]: one["values"] for one in public.json["differences"]}
    assert (values["sites"], values["data"]["private"]) == ({"sites": "2 sites"}, LEFT_OUT)


@pytest.mark.parametrize(
    ("error", "refusal", "expected"),
    [
        ("ModelDiverged", None, True),
        ("QuorumNotReached", {"error": "UpdateNotFinite"}, True),
        ("QuorumNotReached", {"error": "UpdateOutOfBounds"}, True),
        ("QuorumNotReached", {"error": "UpdateNormExceeded"}, True),
        ("QuorumNotReached", {"error": "UpdateNotFinite", "kind": "device"}, False),
        ("QuorumNotReached", {"error": "UpdateLate"}, False),
        ("QuorumNotReached", None, False),
        ("DataInvalid", {"error": "UpdateNotFinite"}, False),
    ],
)
@pytest.mark.parametrize("cause", ["in other words", "a smaller learning rate may help"])
def test_administrators_learn_that_a_run_has_diverged_whatever_its_message(
    api: Api, error: str, refusal: dict | None, expected: bool, cause: str
) -> None:
    run = start(api, "one")
    run.evaluated(1, 0.5, refused=1)
    run.cohort(2)
    if refusal is not None:
        api.federation.state_table.put_refusal(run.refuse(2, "client-000").model_copy(update=refusal))
    run.fail(error, f"round 2 ({cause})")
    assert (watched(api, "one", **ADMIN).run.has_diverged, watched(api, "one").run.has_diverged) == (expected, False)


@pytest.mark.parametrize("privacy", [None, {"epsilon": 8}])
def test_a_private_runs_error_is_hidden_as_in_its_report(api: Api, privacy: object) -> None:
    start(api, "one", privacy=privacy).fail("DataInvalid", "client-007 has the label 'flu'")
    for entry in (
        watched(api, "one", **ADMIN).run,
        RunList.model_validate_json(api.ask("GET", "/runs", claims=ADMIN).body).runs[0],
        RunList.model_validate_json(api.ask("GET", "/runs?view=brief&ids=one", claims=ADMIN).body).runs[0],
    ):
        assert ("flu" in entry.error, "edgetrain runs show one" in entry.error) == (not privacy, bool(privacy))


def test_how_a_run_stands(api: Api) -> None:
    run = start(api, "one")
    run.evaluated(1, 0.5)
    (entry,) = listed(api).runs
    assert entry.model_dump() == {
        "run_id": "one",
        "task": "digits",
        "number": 1,
        "status": "RUNNING",
        "rounds_done": 1,
        "rounds": 5,
        "started_at": "2026-01-01T03:04:05.000+00:00",
        "created_at": "2026-01-01T03:04:05.000+00:00",
        "stopped_at": None,
        "model_version": None,
        "error": None,
        "strategy": "fedavg",
        "is_masked": False,
        "has_peers": False,
        "privacy": None,
        "result": {
            "shown": {"name": "accuracy", "title": "Accuracy", "is_share": True, "is_error": False},
            "value": 0.5,
        },
    }
    run.publish(0.5)
    ended = replace(api.federation.executions.known[run.arn], stopped_at="2026-01-01T04:00:00.000+00:00")
    api.federation.executions.known[run.arn] = ended
    api.clock += 10
    (entry,) = listed(api).runs
    assert (entry.status, entry.stopped_at, entry.model_version) == ("SUCCEEDED", ended.stopped_at, 1)


def test_a_trainers_epsilon_per_example_is_called_declared(api: Api) -> None:
    for run_id in ("keras", "trainer"):
        start(api, run_id, example_privacy={"epsilon": 3})
    stored = api.federation.runs.objects[keys.run_record("trainer")]
    stored[-1] = json.dumps(json.loads(stored[-1]) | {"trainer": DIGEST}).encode()
    declared = {run["run_id"]: run["privacy"].get("is_declared") for run in api.get("/runs").json["runs"]}
    assert declared == {"keras": None, "trainer": True}


def test_the_list_shows_epsilon_and_masks(api: Api) -> None:
    run = start(api, "one", secure_aggregation=True, privacy={"epsilon": 8, "clip_norm": 1})
    (entry,) = listed(api).runs
    assert entry.is_masked
    assert entry.privacy == RunPrivacy(unit="client", epsilon=None, delta=1e-5, planned_epsilon=8)
    run.evaluated(1, 0.2, epsilon=3.5)
    run.evaluated(2, 0.3, epsilon=4.9)
    assert listed(api).runs[0].privacy.epsilon == 4.9
    assert [round_.epsilon for round_ in watched(api, "one").rounds] == [3.5, 4.9]


def test_only_admins_read_a_failures_own_sentence(api: Api) -> None:
    start(api, "one").fail("QuorumNotReached", "round 3: 7 updates, client-003: NaN")
    result = watched(api, "one").run
    assert (result.status, result.error) == (
        "FAILED",
        "Fewer updates than min_clients were left when the round was closed.",
    )
    assert watched(api, "one", **ADMIN).run.error == "round 3: 7 updates, client-003: NaN"
    assert watched(api, "one", scope="edgetrain/admin").run.error == "round 3: 7 updates, client-003: NaN"


def test_step_functions_knows_stopped_runs_and_is_rarely_asked(api: Api) -> None:
    run = start(api, "one")
    asked = list[float]()
    api.federation.executions.on_look = lambda: asked.append(api.clock)
    assert watched(api, "one").run.status == "RUNNING"
    api.federation.executions.stop(run.arn, "by a test")
    for second in range(60):
        api.clock = 2001.0 + second
        result = watched(api, "one").run
    assert (result.status, result.error) == ("ABORTED", "The run was stopped.")
    assert asked == [2000.0, 2005.0]


@pytest.mark.parametrize(
    ("error", "words"),
    [
        ("UpdateMissing", "The client was selected, but no receipt arrived before the round was sealed."),
        ("RunStopped", OTHERS["RunStopped"]),
        ("States.Runtime", UNKNOWN),
        ("annotations", UNKNOWN),
        (None, UNKNOWN),
    ],
)
def test_a_reason_in_words(error: str | None, words: str) -> None:
    assert reason_of(error) == words


# --- one run


def test_a_run_that_is_being_started_is_known_by_its_execution(api: Api) -> None:
    arn = api.federation.executions.start("one", '{"task": "digits", "rounds": 3}')
    assert arn is not None
    result = watched(api, "one")
    assert (result.run.status, result.run.rounds, result.rounds, result.live) == ("RUNNING", 3, (), None)
    api.federation.executions.end(arn, "FAILED", "DataNotFound", "no data of task digits")
    api.clock += 10
    refused = watched(api, "one", **ADMIN).run
    assert (refused.status, refused.error) == ("FAILED", "no data of task digits")


@pytest.mark.parametrize("document", ['{"task": "digits", "run_id": "another"}', '{"rounds": 3}', "no JSON"])
def test_an_execution_of_another_run_does_not_count(api: Api, document: str) -> None:
    api.federation.executions.known[ARN + "one"] = Execution(ARN + "one", "RUNNING", input=document)
    answer = api.get("/runs/one")
    assert (answer.status, answer.error) == (404, "run_not_found")


def test_a_finished_round(api: Api) -> None:
    run = start(api, "one")
    run.evaluated(1, 0.5, clients=6, refused=2)
    change(api, "one", 1)
    result = watched(api, "one")
    (only,) = result.rounds
    assert (only.round, only.updates, only.metrics["accuracy"]) == (1, {"lambda": 2, "browser": 1, "device": 1}, 0.5)
    ((refused),) = only.refused
    assert (refused.reason, refused.count) == ("UpdateNotFinite", 2)
    assert only.spread["accuracy"].model_dump() == {"clients": 4, "p10": 0.2, "p50": 0.5, "p90": 0.8}
    assert only.seconds == 1.5
    assert not [name for name in names(6) if name in result.model_dump_json()], "nobody is named"


def change(api: Api, run_id: str, number: int) -> None:
    """Mark two clients of the round as devices, and add a spread of metrics."""
    key = keys.evaluated_round(run_id, number)
    record = read_record(api.federation.runs, key, EvaluatedRound)
    kinds = ["lambda", "lambda", "browser", "device"]
    entries = [
        update.model_copy(update={"kind": kind}) for update, kind in zip(record.closed.updates, kinds, strict=True)
    ]
    closed = ClosedRound(**{**dict(record.closed), "updates": tuple(entries)})
    spread = MetricSpread(
        clients=4, mean=0.5, weighted_mean=0.5, p10=0.2, p50=0.5, p90=0.8, worst=0.1, worst_client="client-003"
    )
    changed = record.model_copy(update={"closed": closed, "spread": {"accuracy": spread}})
    api.federation.runs.put(key, changed.model_dump_json().encode())


def test_a_repeated_request_returns_only_new_rounds(api: Api, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "ROUNDS_PAGE", 3)
    run = start(api, "one")
    for number in range(1, 5):
        run.evaluated(number, number / 10)
    first = watched(api, "one")
    assert ([round_.round for round_ in first.rounds], first.after, first.more) == ([1, 2, 3], 3, True)
    rest = watched(api, "one", f"?after={first.after}")
    assert ([round_.round for round_ in rest.rounds], rest.after, rest.more) == ([4], 4, False)
    none = watched(api, "one", f"?after={rest.after}")
    assert (none.rounds, none.after, none.more) == ((), 4, False)


def test_a_round_whose_record_was_deleted_is_left_out(api: Api) -> None:
    run = start(api, "one")
    run.evaluated(1, 0.1)
    run.evaluated(2, 0.2)
    del api.federation.runs.objects[keys.evaluated_round("one", 1)]
    result = watched(api, "one")
    assert ([round_.round for round_ in result.rounds], result.after, result.more) == ([2], 2, False)


def test_a_finished_round_is_read_once(api: Api) -> None:
    start(api, "one").evaluated(1, 0.5)
    first = watched(api, "one")
    del api.federation.runs.objects[keys.evaluated_round("one", 1)]
    assert watched(api, "one").rounds == first.rounds


def test_an_answer_comes_in_time_however_long_reading_takes(api: Api) -> None:
    run = start(api, "one", rounds=20)
    for number in range(1, 13):
        run.evaluated(number, 0.5)
    read = api.federation.runs.get

    def slowly(key: str, **options: object) -> bytes:
        api.clock += watched_rounds.READING_SECONDS / watched_rounds.AT_ONCE
        return read(key, **options)

    api.federation.runs.get = slowly
    result = watched(api, "one")
    assert (len(result.rounds), result.after, result.more) == (watched_rounds.AT_ONCE, watched_rounds.AT_ONCE, True)


# --- the current round


def join(api: Api, run_id: str, number: int, **clients: TicketRow) -> None:
    api.federation.tickets.rows[run_id, number] = clients


def ticket(kind: str, client: str, *, sent: bool = False, refused: str | None = None) -> TicketRow:
    of = {"run_id": "one", "round": 1, "client": client, "kind": kind}
    receipt = Receipt(**of, key="k", version_id="0", sha256=DIGEST, size=1, num_examples=10) if sent else None
    refusal = Refusal(**of, error=refused, message="no") if refused else None
    return TicketRow(client=client, kind=kind, given_at=1000.0, receipt=receipt, refusal=refusal)


def test_a_round_in_progress(api: Api) -> None:
    run = start(api, "one")
    assert watched(api, "one").live is None, "nobody is drawn yet"
    run.cohort(1, 4)
    run.receipt(1, "client-000")
    run.refuse(1, "client-001")
    join(
        api,
        "one",
        1,
        a=ticket("browser", "b-1", sent=True),
        b=ticket("browser", "b-2"),
        c=ticket("device", "pi", refused="UpdateNotFinite"),
    )
    live = watched(api, "one").live
    assert live is not None
    assert (live.round, live.state, live.started_at) == (1, "training", "1970-01-01T00:16:40.000+00:00")
    assert live.clients == {"lambda": 4, "browser": 2, "device": 1}
    assert live.updates == {"lambda": 1, "browser": 1}
    assert [(refusal.reason, refusal.count) for refusal in live.refused] == [("UpdateNotFinite", 2)]


def waiting(api: Api, **claims: str) -> Waiting | None:
    api.clock += 2
    return watched(api, "one", **claims).live.waiting


def open_round(api: Api, received: int) -> None:
    row = OpenRound.model_construct(round=1, goal=3, deadline=2100.0)
    api.federation.tickets.open_rounds["digits", "one"] = Opened(row, given=2, received=received, closed=False)


def test_a_round_counts_its_places_and_not_its_tickets(api: Api) -> None:
    start(api, "one", cohort={"device": 3}).cohort(1, 1)
    assert waiting(api) is None, "the round is not open yet"
    open_round(api, received=2)
    assert waiting(api) == Waiting(kind="device", places=3, received=2, until="1970-01-01T00:35:00.000+00:00")
    open_round(api, received=3)
    assert waiting(api) is None
    open_round(api, received=2)
    api.clock = 2100
    assert waiting(api) is None


def test_a_measurement_says_for_whom_it_waits(api: Api) -> None:
    start(api, "one", rounds=0, base_version=1, cohort={"device": 3})
    assert watched(api, "one").measuring is None, "it is not open yet"
    open_round(api, received=1)
    until = "1970-01-01T00:35:00.000+00:00"
    assert watched(api, "one").measuring == Waiting(kind="device", places=3, received=1, until=until)


def test_a_private_round_waits_alike_whoever_has_answered(api: Api) -> None:
    start(api, "one", cohort={"device": 3}, privacy={"epsilon": 8}).cohort(1, 1)
    seen = []
    for received in (0, 2, 3):
        open_round(api, received)
        seen.append(waiting(api))
    assert seen == [Waiting(kind="device", places=3, received=None, until="1970-01-01T00:35:00.000+00:00")] * 3


@pytest.mark.parametrize(("privacy", "received", "named"), [(None, 1, ("west",)), ({"epsilon": 8}, None, ())])
def test_only_administrators_learn_which_sites_are_missing(
    api: Api, privacy: object, received: int | None, named: tuple[str, ...]
) -> None:
    results = {"north": SiteResult(), "south": SiteResult(refusal="paused"), "west": None}
    start(api, "one", sites=list(results), privacy=privacy).cohort(1, 1)
    terms = SiteTerms(work="train", task="digits", run_id="one", round=1, sites=tuple(results))
    for site, result in results.items():
        outcome = SiteOutcome(site=site, result=result)
        job = SiteJob(terms=terms, outcome=outcome, ticket="t" * 43, opened_at=1000, deadline=2100)
        api.sites.change_job(site, "one", lambda _, job=job: job)
    found = waiting(api, **ADMIN)
    assert (found.kind, found.places, found.received, found.sites) == ("site", 3, received, named)
    assert "west" not in watched(api, "one").model_dump_json(), "nor from the cache"


def test_the_states_of_a_round(api: Api) -> None:
    run = start(api, "one")
    seen = []
    run.cohort(1)
    for key in (None, keys.sealed_round("one", 1), keys.closed_round("one", 1)):
        if key is not None:
            api.federation.runs.put(key, b"{}")
        api.clock += 10
        live = watched(api, "one").live
        assert live is not None
        seen.append(live.state)
    assert seen == ["training", "summing", "testing"]


def test_concurrent_viewers_cause_one_read(api: Api) -> None:
    run = start(api, "one")
    run.cohort(1, 150)
    first = watched(api, "one").live
    run.receipt(1, "client-000")
    assert watched(api, "one").live == first
    api.clock += 5
    live = watched(api, "one").live
    assert live is not None
    assert live.updates == {"lambda": 1}


def test_a_run_that_has_ended_has_no_round_that_is_played(api: Api) -> None:
    run = start(api, "one")
    run.cohort(1)
    run.fail("QuorumNotReached", "no")
    assert watched(api, "one").live is None


# --- an administrator starts and stops runs


def launched(api: Api, **given: object) -> Answer:
    return api.ask("POST", "/runs", headers=JSON, body=json.dumps(given).encode(), claims=ADMIN)


def test_an_administrator_starts_a_run(api: Api) -> None:
    answer = launched(api, task="digits", rounds=3)
    assert (answer.status, answer.json["how"]) == (200, "started")
    assert watched(api, answer.json["run_id"]).run.status == "RUNNING"


def test_the_same_run_is_started_once_and_another_input_is_refused(api: Api) -> None:
    assert launched(api, task="digits", run_id="one").json == {"run_id": "one", "how": "started"}
    start(api, "one")
    again = launched(api, task="digits", run_id="one", rounds=5)
    assert again.json == {"run_id": "one", "how": "attached"}
    other = launched(api, task="digits", run_id="one", rounds=6)
    assert (other.status, other.error) == (409, "run_input_differs")
    assert "rounds was 5, now 6" in other.json["error"]["message"]


def test_a_stopped_run_continues_when_it_is_started_again(api: Api) -> None:
    given = {"task": "digits", "run_id": "one", "rounds": 5}
    assert launched(api, **given).json["how"] == "started"
    start(api, "one")
    stopped = api.ask("POST", "/runs/one/stop", claims=ADMIN)
    assert (stopped.status, stopped.json) == (200, {"run_id": "one", "status": "ABORTED"})
    assert api.federation.executions.known[ARN + "one"].status == "ABORTED"
    api.clock += 10
    assert api.ask("POST", "/runs/one/stop", claims=ADMIN).json["status"] == "ABORTED", "it stays as it is"
    assert launched(api, **given).json["how"] == "started"
    assert ARN + "one.2" in api.federation.executions.known


@pytest.mark.parametrize("has_row", [False, True])
def test_a_run_is_stopped_right_after_it_was_started_or_resumed(api: Api, has_row: bool) -> None:
    launched(api, task="digits", run_id="one", rounds=5)
    if has_row:
        start(api, "one")
    for name in ("one", "one.2", "one.3"):
        assert api.federation.executions.known[ARN + name].status == "RUNNING"
        assert api.ask("POST", "/runs/one/stop", claims=ADMIN).json["status"] == "ABORTED"
        assert api.federation.executions.known[ARN + name].status == "ABORTED"
        assert launched(api, run_id="one").json["how"] == "started"


def test_the_id_of_a_stopped_run_suffices_to_resume_it(api: Api) -> None:
    start(api, "one", rounds=5)
    assert api.ask("POST", "/runs/one/stop", claims=ADMIN).json["status"] == "ABORTED"
    api.clock += 10
    assert launched(api, run_id="one").json == {"run_id": "one", "how": "started"}
    assert json.loads(api.federation.executions.known[ARN + "one.2"].input or "")["rounds"] == 5


@pytest.mark.parametrize("run_id", ["never", "a/b", 5])
def test_an_unknown_id_without_an_input_starts_nothing(api: Api, run_id: object) -> None:
    answer = launched(api, run_id=run_id)
    assert (answer.status, answer.error) == (404, "run_not_found")
    assert api.federation.executions.known == {}


@pytest.mark.parametrize(
    ("body", "code", "words"),
    [
        (b'{"task": "digits", "rounds": 0}', "run_input_invalid", "rounds is 0"),
        (b'{"task": "digits", "round": 3}', "run_input_invalid", "round is not a field"),
        (b"{}", "run_input_invalid", "task is missing"),
        (b'{"task": "digits", "run_id": "a/b"}', "run_input_invalid", "run_id"),
        (b'{"task": "Digits"}', "run_input_invalid", "there is no task 'Digits' to train: expected digits"),
        (b'["digits"]', "body_invalid", "expected a run's input"),
        (b"", "body_invalid", "expected a run's input"),
    ],
)
def test_a_wrong_input_starts_nothing(api: Api, body: bytes, code: str, words: str) -> None:
    answer = api.ask("POST", "/runs", headers=JSON, body=body, claims=ADMIN)
    assert (answer.status, answer.error) == (400, code)
    assert words in answer.json["error"]["message"]
    assert api.federation.executions.known == {}


@pytest.mark.parametrize(
    "claims", [{}, {"cognito:groups": "[reviewers]"}, {"scope": "edgetrain/detect edgetrain/review"}]
)
def test_nobody_else_may(api: Api, claims: dict[str, str]) -> None:
    start(api, "one")
    for path, body in (("/runs", b'{"task": "digits"}'), ("/runs/one/stop", b"")):
        answer = api.ask("POST", path, headers=JSON, body=body, claims=claims)
        assert (answer.status, answer.error) == (403, "not_an_admin")
    assert {execution.status for execution in api.federation.executions.known.values()} == {"RUNNING"}
    assert list(api.federation.executions.known) == [ARN + "one"]


def test_a_run_that_there_is_not_cannot_be_stopped(api: Api) -> None:
    answer = api.ask("POST", "/runs/never/stop", claims=ADMIN)
    assert (answer.status, answer.error) == (404, "run_not_found")


def test_metrics_of_devices_come_with_their_number_and_without_their_names(api: Api) -> None:
    run = start(api, "cameras")
    run.reported(1, 0.5, left_out={"roof": "it has sent no tally"})
    run.reported(2, None)
    found = watched(api, "cameras")
    assert [(one.metrics.get("accuracy"), one.reported.model_dump()) for one in found.rounds] == [
        (0.5, {"kind": "device", "clients": 2, "examples": 50, "why": None}),
        (None, {"kind": "device", "clients": 0, "examples": 0, "why": "nobody came"}),
    ]
    assert not any(name in found.model_dump_json() for name in ("porch", "roof"))


def test_one_request_follows_several_runs(api: Api) -> None:
    for run_id, rate in (("a", 0.1), ("b", 0.2), ("c", 0.2)):
        run = start(api, run_id, client={"learning_rate": rate})
        run.evaluated(1, 0.5)
        run.evaluated(2, rate)
    together = watched(api, "a", "?after=1&beside=b,c:2,unknown")
    alone = {run_id: watched(api, run_id, query) for run_id, query in (("a", "?after=1"), ("b", ""), ("c", "?after=2"))}
    for one in (together, *together.beside):
        expected = alone.pop(one.run.run_id)
        assert (one.run, one.rounds, one.after) == (expected.run, expected.rounds, expected.after)
    assert alone == {}
    assert together.differences == listed(api, "?ids=a,b,c").differences != ()


def test_comparisons_are_nested_under_numbered_runs(api: Api) -> None:
    for number in range(1, 23):
        api.clock += 1
        start(api, f"r{number + 70}")
    start(api, "r92-0a1b2c3d-live", rounds=0, base_version=3)
    first = listed(api, "?view=nested")
    assert ([run.number for run in first.runs], first.total) == (list(range(22, 2, -1)), 22)
    assert [(run.number, run.caused_by, run.measured_version) for run in first.comparisons] == [(22, "r92", 3)]
    second = listed(api, f"?view=nested&next={first.next}")
    assert ([run.number for run in second.runs], second.next, second.comparisons) == ([2, 1], None, ())
    assert [run.run_id for run in listed(api, "?view=nested&search=7").runs] == ["r77"]
    assert listed(api, "?view=nested&search=r92").comparisons == first.comparisons
    assert listed(api, "?view=nested&sort=name").total == 22
    assert listed(api, "?view=nested&task=another").total == 0
    assert watched(api, "r92-0a1b2c3d-live").run == first.comparisons[0]
    api.federation.state_table.change_run("r92", lambda row: row.model_copy(update={"model_version": 4}))
    assert watched(api, "r92").comparisons == first.comparisons
    assert (listed(api).total, listed(api).comparisons) == (23, ())


def test_brief_runs_need_no_record(api: Api) -> None:
    for run_id in ("one", "two"):
        start(api, run_id)
    reads = list[str]()
    api.federation.runs.get = lambda key, **_: reads.append(key)
    found = listed(api, "?view=brief&ids=two,missing,one")
    assert ([(run.run_id, run.number) for run in found.runs], reads) == ([("two", 2), ("one", 1)], [])
