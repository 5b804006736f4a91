"""`edgetrain deploy`, with an account and programs that only record.
tests/walkthroughs/test_aws.py runs the real ones.
"""

import subprocess
from pathlib import Path
from types import SimpleNamespace

import pytest

from edgetrain.cli.deploying import steps
from edgetrain.cli.deploying.plan import make_plan
from edgetrain.cli.doctor import account, machine, serverless
from edgetrain.cli.doctor.endpoint_instances import check_instances
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.findings import fail, ok, warn
from edgetrain.cloud.outputs import Outputs, parse_recorded_settings
from edgetrain.common.whole_files import write_files
from edgetrain.deployment.endpoint_updates import EndpointChoice
from edgetrain.errors import UsageError
from edgetrain.operating.setup.first_detectors import CocoOutcome
from edgetrain.storage.executions import Execution

EARLIER = {"DataBucket": "d", "ApiUrl": "a", "SharedEndpoint": "s", "ObjectsEndpoint": "o", "DetectionEndpoint": "d"}
RECORDED = EARLIER | {
    "SettingCount": "2",
    "SettingEncryption": "encryption=kms",
    "SettingCloudfront": "cloudfront=no",
}


def plan(outputs, *, deployed=(), added=(), reset=False, **given):
    return make_plan(deployed, outputs, parse_recorded_settings(outputs), added=added, given=given, reset=reset)


def test_a_new_deployment_has_one_endpoint():
    assert (plan({}).settings, plan({}).list_needs().tasks) == ({}, ())


@pytest.mark.parametrize("kept", [{"endpoints": "yes"}, {"endpoints": "no"}, {"serve": "pumps"}, {"encryption": "kms"}])
def test_not_even_a_reset_drops_endpoints_or_another_protective_setting(kept):
    last = kept | {"cloudfront": "no"}
    assert make_plan((), EARLIER, last, added=(), given={}, reset=True).settings == kept


def test_settings_stay_until_they_are_changed_and_unknown_ones_are_not_guessed():
    assert plan(RECORDED).settings == {"encryption": "kms", "cloudfront": "no"}
    changed = plan(RECORDED, cloudfront="", keep_images="never")
    assert changed.describe_settings() == "cloudfront at its default (was no), encryption=kms, keep_images=never"
    with pytest.raises(UsageError, match=r"no record of its settings.*--reset-settings"):
        plan(EARLIER)


@pytest.mark.parametrize(("keeper", "dollars"), [("", 2.65), ("deploy", 2.65), ("none", 1.65), ("arn:aws:x", 1.65)])
def test_only_the_deployments_own_mask_keeper_costs_a_key(keeper, dollars):
    assert plan({}, mask_keeper=keeper).describe_idle_price().startswith(f"about {dollars} ")


def test_deployed_stacks_are_updated_and_priced(monkeypatch):
    monkeypatch.setenv("EDGETRAIN_PREFIX", "Blue")
    planned = plan(
        RECORDED, deployed=["BlueEdgetrainStorage", "BlueEdgetrainObservability"], instance_type="ml.c5.large"
    )
    assert planned.stacks == ("EdgetrainEdge", "EdgetrainCentral", "EdgetrainObservability")
    assert (
        planned.describe_idle_price()
        == "about 9.72 dollars a month, plus storage, plus every hour of the instances (ml.c5.large)"
    )


def test_docker_is_needed_only_to_build_an_image():
    assert plan({}).needs_docker
    assert not plan({}, endpoints="no").needs_docker
    assert not plan({}, image_uri="ready").needs_docker
    assert plan({}, added=["EdgetrainCentral"], endpoints="no").needs_docker


@pytest.fixture
def world(monkeypatch, tmp_path):
    made = SimpleNamespace(calls=[], failing=None, docker=ok("docker", ""), findings=[], running=[], healthy=True)
    made.folder = tmp_path / "application"
    made.environments = {}
    made.last = {}
    made.coco = "live"
    made.digits = "imported"
    made.context_file = made.folder / "cdk.context.json"
    empty = dict.fromkeys(("app.py", "stacks/application.py"), b"")
    write_files(made.folder, {"package.json": b'{"name": "edgetrain"}', "cdk.json": b'{"context": {}}', **empty})
    monkeypatch.chdir(made.folder)

    def run(command, **more):
        words = [str(word) for word in command]
        step = "setup" if "setup" in words else words[1]
        made.calls.append(step)
        made.environments[step] = more.get("env")
        if step != "setup":
            assert (more["env"]["AWS_REGION"], more["env"]["EDGETRAIN_TARGET"]) == ("eu-west-1", "aws")
        return subprocess.CompletedProcess(command, int(step == made.failing))

    monkeypatch.setenv("AWS_REGION", "eu-west-1")
    monkeypatch.setattr(Connection, "account", "210987654321")
    monkeypatch.setattr(Connection, "client", lambda *_: None)
    monkeypatch.setattr("edgetrain.cloud.outputs.read_stacks", lambda _: ({}, {"StateMachineArn": "m"}))
    monkeypatch.setattr("edgetrain.cloud.deployed_settings.read_settings", lambda *_: made.last)
    monkeypatch.setattr(account, "check_access", lambda _: [])
    monkeypatch.setattr(account, "check_stacks", lambda _: [warn("stacks", "rolled back", "the remedy")])
    monkeypatch.setattr(account, "of_the_account", lambda *_: made.findings)
    monkeypatch.setattr(machine, "docker", lambda: made.docker)
    monkeypatch.setattr(machine, "of_every_target", list)
    monkeypatch.setattr(machine, "bytecode", lambda: ok("bytecode", ""))
    monkeypatch.setattr(steps, "npm_package", Path)
    monkeypatch.setattr(steps, "node_environment", lambda: {"EDGETRAIN_TARGET": "host"})
    monkeypatch.setattr(steps, "subprocess", SimpleNamespace(run=run))
    monkeypatch.setattr(steps.StepFunctionsExecutions, "list_running", lambda _: made.running)
    monkeypatch.setattr(steps, "examine", lambda *_: SimpleNamespace(healthy=made.healthy, findings=[]))
    outputs = Outputs("data", "runs", "models", "table", "machine", web_url="https://page.example")
    monkeypatch.setattr(steps, "connect", lambda _: SimpleNamespace(outputs=outputs, data=None))
    monkeypatch.setattr(steps, "find_index", lambda *_: made.digits)
    monkeypatch.setattr(steps, "serve_coco", lambda *_, **__: CocoOutcome(made.coco))
    return made


def test_it_ends_with_the_page_and_the_command_for_a_round(edgetrain_, world):
    page = "Web app:       https://page.example/"
    run = "First run:     edgetrain federate --task digits --rounds 3 --cloud aws"
    assert edgetrain_("deploy", "--yes").stdout.splitlines()[-2:] == [page, run]
    world.digits = None
    assert edgetrain_("deploy", "--yes").stdout.splitlines()[-1] == page


@pytest.mark.parametrize(
    ("typed", "state", "code"),
    [
        ("--coco", "skipped", 1),
        ("--coco", "failed", 1),
        ("--coco", "name_taken", 0),
        ("--coco", "no_endpoint", 0),
        ("--no-coco", "skipped", 0),
        ("-c coco=no", "skipped", 0),
    ],
)
def test_it_fails_at_its_end_if_the_wanted_detector_is_missing(edgetrain_, world, monkeypatch, typed, state, code):
    monkeypatch.delenv("EDGETRAIN_COCO", raising=False)
    world.coco = state
    outcome = edgetrain_("deploy", "--yes", *typed.split())
    assert (outcome.code, "`edgetrain setup --coco --cloud aws`" in outcome.stderr) == (code, bool(code))
    assert "https://page.example/" in outcome.stdout


def test_it_names_account_region_and_price_and_needs_an_answer(edgetrain_, world):
    outcome = edgetrain_("deploy")
    assert (outcome.code, world.calls) == (2, [])
    assert "account 210987654321, region eu-west-1" in outcome.stdout
    assert "about 2.65 dollars a month" in outcome.stdout


@pytest.mark.parametrize(
    ("words", "last", "recipient"),
    [
        (["--operator", "ada"], {}, "nobody"),
        (["--operator", "ada@example.org"], {}, "ada@example.org, once"),
        (["--operator", "ada@example.org", "-c", "alarm_email="], {}, "nobody"),
        (["--operator", "bob@example.org"], {"operator": "ada@example.org"}, "ada@example.org, once"),
        (["--operator", "bob@example.org"], {"alarm_topic_arn": "arn:topic"}, "arn:topic\n"),
        ([], {"operator": "ada@example.org", "alarm_email": "ops@example.org"}, "ops@example.org, once"),
    ],
)
def test_it_names_whom_the_alarms_notify(edgetrain_, world, words, last, recipient):
    world.last = last
    assert f"Alarms:        notify {recipient}" in edgetrain_("deploy", *words).stdout


def test_an_upgrade_is_named_before_the_question(edgetrain_, world, monkeypatch):
    monkeypatch.setattr("edgetrain.cloud.releases.upgrades.plan_upgrade", lambda _: "from 0.5")
    assert "Upgrade:       from 0.5" in edgetrain_("deploy").stdout
    assert world.calls == []
    assert edgetrain_("deploy", "--yes").code == 0
    assert world.calls == ["synth", "deploy", "setup"]


def test_it_bootstraps_only_if_needed_and_prints_its_commands(edgetrain_, world):
    assert edgetrain_("deploy", "--yes").code == 0
    world.findings = [fail("bootstrap", "missing", "")]
    printed = edgetrain_(
        "deploy", "--yes", "--operator", "ada", "-c", "cors_origins=https://a.example, https://b.example"
    ).stdout
    assert world.calls == ["synth", "deploy", "setup", "synth", "bootstrap", "deploy", "setup"]
    assert "-c 'cors_origins=https://a.example, https://b.example'\n" in printed
    assert "endpoints=" not in printed
    assert "$ npx cdk bootstrap aws://210987654321/eu-west-1 " in printed
    assert "$ edgetrain setup --operator ada " in printed


def test_the_deployed_settings_are_passed_to_the_synthesis(edgetrain_, world):
    world.last = {"keep_images": "never", "second_factor": "required"}
    printed = edgetrain_("deploy", "--yes", "-c", "second_factor=optional").stdout
    assert "-c keep_images=never -c second_factor=optional\n" in printed
    assert "second_factor=optional (was required)" in printed
    assert world.environments["synth"]["EDGETRAIN_DEPLOYING"]


def test_a_deployment_with_the_setting_retrain_is_upgraded_and_told_its_schedule(edgetrain_, world):
    world.last = {"retrain": "rate(12 hours)", "retrain_feedback": "20"}
    result = edgetrain_("deploy", "--yes")
    assert world.calls == ["synth", "deploy", "setup"]
    assert "-c retrain" not in result.stdout
    assert "`edgetrain schedule detection --central --min-feedback 20 --every 12hours " in result.stderr


def test_an_outdated_copy_of_the_application_is_refused(edgetrain_, world):
    (world.folder / ".application.sha256").write_text("# Edgetrain 0.8.0\n")
    outcome = edgetrain_("deploy", "--yes")
    assert (outcome.code, world.calls) == (2, [])
    assert "update it with `edgetrain app " in outcome.stderr


@pytest.mark.parametrize(
    ("content", "cause"), [(b"{", "is not JSON"), (b"\xff", "is not JSON"), (b"[]", "JSON object")]
)
def test_a_damaged_file_of_context_is_refused_and_left(edgetrain_, world, content, cause):
    world.context_file.write_bytes(content)
    outcome = edgetrain_("deploy", "--yes")
    assert (outcome.code, world.calls, world.context_file.read_bytes()) == (2, [], content)
    assert cause in outcome.stderr
    assert "repair it, or delete it" in outcome.stderr


def test_it_says_which_settings_will_not_last(edgetrain_, world):
    (world.folder / "cdk.json").write_text('{"context": {"second_factor": "optional", "recovery_days": 7}}')
    said = edgetrain_("deploy", "-c", "second_factor=required", "-c", "recovery_days=7", "-c", "encryption=kms").stderr
    assert "cdk.json has second_factor=optional, so -c second_factor=required lasts only" in said
    assert said.count("cdk.json has") == 1


@pytest.mark.parametrize(
    ("typed", "variable", "options", "setting"),
    [
        ("", None, "", None),
        ("--no-coco", "no", "--no-coco ", None),
        ("-c coco=no", None, "--no-coco ", "no"),
        ("-c coco=no --coco", "yes", "--coco ", "no"),
        ("--operator ada@example.org", None, "--operator ada@example.org ", None),
    ],
)
def test_options_reach_the_synthesis_and_the_setup(edgetrain_, world, typed, variable, options, setting):
    printed = edgetrain_("deploy", "--yes", *typed.split()).stdout
    assert world.environments["synth"].get("EDGETRAIN_COCO") == variable
    assert f"$ edgetrain setup {options}--cloud aws\n" in printed
    assert ("-c coco=no" in printed) == (setting == "no")


@pytest.fixture
def existing(monkeypatch, world):
    """Return a function that gives a new account these endpoints.
    tests/infrastructure/test_endpoint_updates.py tries many more.
    """
    quotas = {"serverless total concurrency": 10, "number of serverless endpoints": 5}

    def give(others=(), **deployed):
        found = serverless.Existing(deployed=deployed, others=others)

        def check(_, wanted):
            choice = EndpointChoice(tasks=wanted.tasks, concurrency=wanted.serverless_concurrency)
            return serverless.check_quotas(quotas, found, choice, wanted.describe_steps)

        monkeypatch.setattr(account, "of_the_account", check)

    return give


def test_an_update_beyond_the_quota_is_refused_with_the_whole_commands(edgetrain_, world, existing):
    existing(Shared=4, Objects=2, Detection=2)
    outcome = edgetrain_("deploy", "--yes", "--reset-settings", "-c", "serve=fans,pumps", "-c", "encryption=kms")
    assert (outcome.code, world.calls) == (1, [])
    command = "edgetrain deploy --cloud aws --reset-settings -c encryption=kms"
    said = " ".join(outcome.stdout.split())
    assert "take up to 12 concurrent requests in 5 endpoints, and the quota leaves 10 requests" in said
    assert f"run `{command} -c endpoints=shared -c serve=`, then `{command} -c endpoints= -c serve=fans,pumps`" in said


@pytest.mark.parametrize(("others", "code"), [([2], 0), ([3], 1)])
def test_endpoints_of_others_count_during_an_update(edgetrain_, existing, others, code):
    existing(others, Shared=4, Objects=2)
    assert edgetrain_("deploy", "--yes", "-c", "serve=fans").code == code


@pytest.mark.parametrize(("quota", "level"), [(2, "fail"), (3, "warn"), (5, "warn"), (6, "ok")])
def test_an_update_needs_each_instance_twice(quota, level):
    wanted = plan({}, serve="a,b", instance_type="ml.c5.large", shared_instance_type="ml.c5.large").list_needs()
    (finding,) = check_instances({"ml.c5.large for endpoint usage": quota}, wanted.endpoint_instances)
    assert finding.level == level


@pytest.mark.parametrize(
    ("fault", "calls", "words"),
    [
        ({"docker": warn("docker", "its daemon is not running", "start it")}, [], "fail  docker"),
        ({"findings": [fail("bootstrap", "", ""), fail("quota", "0", "ask")]}, [], "fail  quota"),
        ({"running": [Execution("arn:first", "RUNNING")]}, [], "in progress: first"),
        ({"findings": [fail("bootstrap", "", "")], "failing": "synth"}, ["synth"], "nothing was created"),
        ({"failing": "deploy"}, ["synth", "deploy"], "the remedy"),
        ({"failing": "setup"}, ["synth", "deploy", "setup"], "not set up"),
        ({"healthy": False}, ["synth", "deploy", "setup"], "checks above have failed"),
    ],
)
def test_a_failed_step_ends_it(edgetrain_, world, fault, calls, words):
    vars(world).update(fault)
    outcome = edgetrain_("deploy", "--yes")
    assert (outcome.code, world.calls) == (1, calls)
    assert words in outcome.stdout + outcome.stderr


@pytest.mark.parametrize(
    ("typed", "words"),
    [
        ("Central", "expected EdgetrainCentral or"),
        ("-c cloudfront", "expected NAME=VALUE"),
        ("-c serve=a -c serve=b", "both 'a' and 'b'"),
        ("-c prefix=Blue", "export EDGETRAIN_PREFIX=Blue"),
        ("-c site=site.toml", "cdk deploy EdgetrainSite"),
        ("-c mask_keeper=111122223333", "cdk deploy EdgetrainMaskKeeper"),
        ("--operator ada@example", "e-mail address is"),
        ("--operator ada,bob", "the name is"),
        ("-c coco=yes --no-coco", "contradicts the setting"),
        ("--cloud aws --data-dir cloud", "only one of them"),
    ],
)
def test_a_mistake_is_refused_before_any_step(edgetrain_, world, typed, words):
    outcome = edgetrain_("deploy", "--yes", *typed.split())
    assert (outcome.code, world.calls) == (2, [])
    assert words in outcome.stderr
