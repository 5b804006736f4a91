"""A run before its start, and its details afterwards."""

from dataclasses import replace

import pytest

from edgetrain import keys, limits
from edgetrain.contracts import ClientSettings, FedSgd, ProgramPointer, RunDefaults, TaskSpec, TensorSpec
from edgetrain.contracts.learners import Trees
from edgetrain.contracts.trainers import TrainerSpec
from edgetrain.errors import PermanentError, UsageError
from edgetrain.federated.learners.registry import add_learner
from edgetrain.importing.task_data import import_data
from edgetrain.importing.tasks.programs import upload_program
from edgetrain.models.runtime.labels import CHECKS
from edgetrain.runs.planning import plan
from edgetrain.server.api.runs import watched_rounds
from edgetrain.server.history.reading import read_facts
from edgetrain.server.history.redaction import redact_run
from edgetrain.server.reports import planning
from edgetrain.server.reports.costs import cost_of
from edgetrain.server.state.current_task import file_of
from edgetrain.server.state.run_context import StoredContext
from edgetrain.server.state.run_history import read_run_record
from edgetrain.server.validation.inputs import parse_input
from edgetrain.server.validation.plan import check_plan
from edgetrain.storage.base import read_record
from edgetrain.storage.executions import Execution
from edgetrain.tasks.builtin.digits import Digits
from edgetrain.tasks.compiler.building import load_or_build
from edgetrain.tasks.partition import Split
from tests.helpers.api.console import PLATFORM, Console
from tests.helpers.fakes.federation import memory_federation
from tests.helpers.fakes.programs import SPEC
from tests.helpers.rounds.federation import RUN, put_program
from tests.helpers.rounds.planning import deployed, play

VISITOR = {"scope": "edgetrain/detect"}
PRIVATE = {"privacy": {"noise_multiplier": 2, "clip_norm": 1}}


@pytest.fixture
def console(monkeypatch: pytest.MonkeyPatch) -> Console:
    monkeypatch.setattr(planning, "_measured", lambda *_: 0.001)  # the toy task has no real program
    return Console()


def planned(console: Console, **given: object) -> dict:
    answer = console.ask("POST", "/plans", {"task": "toy", **given})
    assert answer.status == 200
    return answer.json


def set_budget(console: Console, epsilon: float) -> None:
    console.stores.state_table.change_privacy_budget(
        "toy", lambda budget: budget.model_copy(update={"epsilon": epsilon})
    )


def test_the_estimate_is_that_of_the_command(console: Console) -> None:
    assert planned(console)["estimate"]["is_rough"]
    play(console.world, rounds=2, clients=4)
    given = {"rounds": 7, "clients_per_round": 5, **PRIVATE}
    found = planned(console, **given)
    command = plan(replace(deployed(console.world), is_local=False), {"task": "toy", **given}).model_dump(mode="json")
    assert found["estimate"].pop("is_rough") is False
    assert found["estimate"] == {name: command[name] for name in found["estimate"]}
    assert (found["privacy"], found["rounds"], found["refusal"]) == (command["privacy"], 7, None)


@pytest.mark.parametrize(
    ("given", "words"),
    [
        ({"rounds": 0}, "rounds"),
        ({"clients_per_round": 11}, "expected at most 10"),
        ({"sites": ["north"], "clients_per_round": 1}, "north has not joined"),
        ({"secure_aggregation": True}, "no mask keeper is deployed"),
        ({"base_version": 4}, "does not have this version"),
        ({}, "have a privacy budget"),
        ({"privacy": {"noise_multiplier": 0.5, "clip_norm": 1}}, "their privacy budget is 5"),
    ],
)
def test_a_plan_refuses_what_the_start_refuses_and_writes_nothing(console: Console, given: dict, words: str) -> None:
    set_budget(console, 5)
    given = {"clients_per_round": 6, "run_id": RUN, **({} if "have a privacy" in words else PRIVATE), **given}
    refusal = planned(console, **given)["refusal"]
    assert words in refusal
    assert (console.stores.runs.objects, console.stores.state_table.privacy_budget("toy").runs) == ({}, ())

    def begin() -> None:
        console.world.start(**given)
        console.world.reserve()

    with pytest.raises(PermanentError) as refused:
        begin()
    assert str(refused.value) == refusal


def test_a_plan_refuses_devices_sums_without_masks_unless_it_declines_them(console: Console) -> None:
    put_program(console.stores, "trees", made=add_learner(SPEC, Trees()))
    given = {"task": "toy", "cohort": {"device": 2}}
    assert "sums cannot be masked" in console.ask("POST", "/plans", given).json["refusal"]
    declined = console.ask("POST", "/plans", given | {"secure_aggregation": False}).json
    assert (declined["refusal"], declined["is_masked"]) == (None, False)


def test_an_id_that_has_another_input_is_refused(console: Console) -> None:
    console.world.start(seed=1)
    assert "seed was 1, now 2" in planned(console, run_id=RUN, clients_per_round=6, seed=2)["refusal"]


def test_a_plan_says_that_its_name_is_taken(console: Console) -> None:
    console.world.start(seed=1, rounds=2)
    same, other = (planned(console, run_id=RUN, clients_per_round=6, rounds=2, seed=seed) for seed in (1, 2))
    assert (same["refusal"], same["is_name_taken"], other["is_name_taken"]) == (None, True, True)
    assert "is_name_taken" not in planned(console, run_id="free")


def test_a_run_of_sites_has_the_epsilon_that_it_will_be_charged_but_no_estimate(console: Console) -> None:
    sites = [console.add_site(name).name for name in ("north", "south")]
    found = planned(console, sites=sites, rounds=1, **PRIVATE)
    assert (found["estimate"], found["clients_per_round"]) == (None, 2)
    assert "sites" in found["no_estimate"]
    console.world.start(sites=sites, clients_per_round=2, rounds=1, **PRIVATE)
    console.world.reserve()
    console.world.select()
    assert found["privacy"]["epsilon"] == console.world.cohort_record().privacy.epsilon


@pytest.mark.tensorflow
def test_the_time_is_measured_briefly_and_without_reading_an_example(monkeypatch: pytest.MonkeyPatch) -> None:
    federation = memory_federation()
    import_data(federation, Digits(), Split(clients=5, alpha=0.5, seed=3))
    built = load_or_build(Digits(), None)
    upload_program(federation.models, "digits", built.program_id, built.files)
    for key in [key for key in federation.data.keys("") if key.endswith(".safetensors")]:
        del federation.data.objects[key]
    context = StoredContext(federation, None)
    longest = check_plan(context, {"task": "digits", "client": {"steps": limits.MAX_CLIENT_STEPS}})
    assert planning.estimate(federation, PLATFORM, longest).is_measured
    monkeypatch.setattr(planning, "BRIEF_SECONDS", -1)
    with pytest.raises(UsageError, match="cannot be measured within a request"):
        planning.estimate(federation, PLATFORM, check_plan(context, {"task": "digits"}))


@pytest.mark.parametrize(
    ("loss", "shape"), [("softmax_cross_entropy", ()), ("mean_squared_error", (2,)), ("centres", (3, 6))]
)
def test_generated_examples_pass_the_checks_of_their_kind(loss: str, shape: tuple[int, ...]) -> None:
    spec = SPEC.model_copy(update={"loss": loss, "y": (TensorSpec(name="y", shape=shape),)})
    labels = planning._generated(spec)["y"]
    CHECKS[spec.kind]("y", labels, 2)
    assert labels.shape == (planning.MEASURED_EXAMPLES, *shape)


def test_the_options_have_the_budget_and_the_sites_that_can_take_part(console: Console) -> None:
    for name in ("gone", "north", "paused"):
        console.add_site(name)
    console.ask("POST", "/sites/paused/suspend")
    console.ask("POST", "/sites/gone/revoke", {"confirm": "gone"})
    set_budget(console, 5)
    console.world.start(**PRIVATE)
    console.world.reserve()
    console.world.select()
    options = console.ask("GET", "/plans/options").json
    (task,) = options["tasks"]
    assert (task["task"], task["clients"], task["sites"]) == ("toy", 10, ["north"])
    assert task["budget"] == {"epsilon": 5, "spent": console.world.cohort_record().privacy.epsilon, "delta": 1e-5}
    assert all(parse_input({"task": "toy", "strategy": {"name": name}}) for name in options["strategies"])
    listed = [console.ask("GET", f"/plans/options?task={name}").json["tasks"] for name in ("toy", "other")]
    assert listed == [[task], []]


def change_task(console: Console, **fields: object) -> None:
    """Make another build of the task the current one."""
    models = console.stores.models
    key = keys.program_file("toy", "another", keys.SPEC_FILE)
    pointer = read_record(models, keys.program_pointer("toy"), ProgramPointer)
    spec = read_record(models, file_of(pointer, keys.SPEC_FILE).key, TaskSpec)
    models.put(key, spec.model_copy(update=fields).model_dump_json().encode())
    files = tuple(one.model_copy(update={"key": key}) if one.name == keys.SPEC_FILE else one for one in pointer.files)
    models.put(keys.program_pointer("toy"), pointer.model_copy(update={"files": files}).model_dump_json().encode())


@pytest.mark.parametrize(
    ("fields", "rounds", "client"),
    [
        ({"run_defaults": RunDefaults(rounds=30)}, 30, {"learning_rate": 0.25, "epochs": 3, "batch_size": 7}),
        ({"client": ClientSettings(steps=5)}, 10, {"learning_rate": 0.1, "epochs": None, "batch_size": 20}),
        ({"trainer": TrainerSpec(file="own.py", code="0" * 64, takes=("epochs", "seed"))}, 10, {"epochs": 3}),
    ],
)
def test_the_options_have_the_defaults_that_a_task_takes(
    console: Console, fields: dict, rounds: int, client: dict
) -> None:
    change_task(console, **{"client": ClientSettings(learning_rate=0.25, epochs=3, batch_size=7), **fields})
    (task,) = console.ask("GET", "/plans/options").json["tasks"]
    assert task["defaults"] == {"rounds": rounds, "seed": 0, "client": client}


def test_the_options_have_the_rounds_and_clients_of_fedsgd(console: Console) -> None:
    change_task(console, run_defaults=RunDefaults(rounds=30, fedsgd=FedSgd(rounds=70, clients_per_round=40)))
    found = console.ask("GET", "/plans/options").json["tasks"][0]["defaults"]
    assert (found["rounds"], found["clients_per_round"], found["client"]["epochs"]) == (70, 40, None)


@pytest.mark.parametrize(
    "given",
    [
        {"strategy": {"name": "fedadam", "tau": 0.5}, "client": {"steps": 3, "learning_rate": 2}, "seed": 5},
        {"rounds": 1, "clients_per_round": 1, "cohorts": [["client-03"]], "target": {"metric": "loss", "value": 0}},
        PRIVATE,
    ],
)
def test_a_run_like_another_has_all_its_settings(console: Console, given: dict) -> None:
    console.world.start(**given)
    like = console.ask("GET", f"/plans/options?like={RUN}").json["like"]
    again = check_plan(StoredContext(console.stores, None), like).run
    first = read_run_record(console.stores.runs, RUN)
    assert (again.input.model_dump(), again.client) == (first.input.model_dump() | {"run_id": None}, first.client)


def test_a_run_like_another_keeps_the_defaults_that_its_task_had(console: Console) -> None:
    console.world.start()
    first = read_run_record(console.stores.runs, RUN).client
    change_task(console, client=first.model_copy(update={"learning_rate": 77, "steps": 4}))
    like = console.ask("GET", f"/plans/options?like={RUN}").json["like"]
    assert like["client"] == {"learning_rate": first.learning_rate, "epochs": first.epochs}
    assert console.ask("GET", "/plans/options?like=never").error == "run_not_found"


# --- details


def test_the_cost_is_that_of_the_report(console: Console) -> None:
    play(console.world, rounds=3, clients=4)
    found = console.ask("GET", f"/runs/{RUN}/details", claims=VISITOR).json
    assert found["cost"]["dollars"] == round(cost_of(read_facts(console.stores, RUN)).dollars, 6)
    assert (found["cost"]["rounds"], found["input"]["clients_per_round"]) == (3, 4)


def test_the_cost_of_a_private_run_is_that_of_its_report_and_only_for_its_readers(console: Console) -> None:
    world = console.world
    world.start(rounds=1, clients_per_round=10, updates_per_tile=2, **PRIVATE)
    world.reserve()
    world.play()
    facts = read_facts(console.stores, RUN)
    in_report, in_truth = (round(cost_of(one).dollars, 6) for one in (redact_run(facts), facts))
    assert console.ask("GET", f"/runs/{RUN}/details").json["cost"]["dollars"] == in_report != in_truth
    assert console.ask("GET", f"/runs/{RUN}/details", claims=VISITOR).json["cost"] is None


def test_a_long_run_is_added_up_over_several_requests(console: Console) -> None:
    play(console.world, rounds=6, clients=2)
    read = console.stores.runs.get

    def slowly(key: str, **options: object) -> bytes:
        console.world.now += watched_rounds.READING_SECONDS
        return read(key, **options)

    console.stores.runs.get = slowly
    covered = [console.ask("GET", f"/runs/{RUN}/details").json["cost"]["rounds"] for _ in range(2)]
    assert covered == [watched_rounds.AT_ONCE, 6]


def test_only_readers_of_the_report_get_it_and_the_names_of_sites(console: Console) -> None:
    console.world.start(sites=[console.add_site("north").name], clients_per_round=1)
    assert console.ask("GET", f"/runs/{RUN}/details").json["report"] is None
    console.stores.runs.put(keys.run_report(RUN, RUN), b"<html>")
    found = console.ask("GET", f"/runs/{RUN}/details").json
    assert (found["input"]["sites"], keys.run_report(RUN, RUN) in found["report"]["url"]) == (["north"], True)
    public = console.ask("GET", f"/runs/{RUN}/details", claims=VISITOR)
    assert (public.json["report"], public.json["site_count"], "north" in public.body) == (None, 1, False)


def test_a_running_and_a_stopped_run_get_their_report_on_request(console: Console) -> None:
    console.world.start(rounds=3)
    console.world.play(1)
    arn = console.stores.state_table.run(RUN).execution_arn
    runs = console.stores.runs
    console.executions.known[arn] = Execution(arn, "RUNNING")

    def written() -> str:
        url = console.ask("POST", f"/runs/{RUN}/report").json["url"]
        (key,) = (key for key in runs.keys(f"runs/{RUN}/reports/") if key in url)
        return runs.get(key).decode()

    assert (">running<" in written(), "1 round of 3" in written()) == (True, True)
    console.executions.stop(arn, "by a test")
    assert ">aborted<" in written()
    assert len(list(runs.keys(f"runs/{RUN}/reports/"))) == 2
    assert console.ask("GET", f"/runs/{RUN}/details").json["report"] is None, "that is the report of a run's end"


def test_a_run_without_records_has_no_report(console: Console) -> None:
    console.executions.start("starting", '{"task": "toy"}')
    assert [console.ask("POST", f"/runs/{name}/report").error for name in ("starting", "never")] == [
        "run_not_found"
    ] * 2


def test_named_cohorts_are_left_out(console: Console) -> None:
    console.world.start("named", rounds=1, clients_per_round=1, cohorts=[["client-03"]])
    assert "client-03" not in console.ask("GET", "/runs/named/details").body
    assert console.ask("GET", "/runs/never/details").error == "run_not_found"


def test_a_run_has_details_before_its_row_is_written(console: Console, monkeypatch: pytest.MonkeyPatch) -> None:
    console.world.start(rounds=4, clients_per_round=2)
    monkeypatch.setattr("edgetrain.server.api.runs.get_run_details.find_row", lambda *_: None)
    found = console.ask("GET", f"/runs/{RUN}/details").json
    assert (found["input"]["rounds"], found["cost"]["rounds"], found["report"]) == (4, 0, None)
