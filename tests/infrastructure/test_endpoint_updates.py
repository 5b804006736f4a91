"""Every moment of an update of the endpoints stays within a new account's quotas,
or `edgetrain deploy` names steps that do.

The simulation here reads only templates, and tries every order that their dependencies allow,
with a failure at every moment.
"""

import re
import shlex
from dataclasses import dataclass, replace
from functools import cache
from itertools import product
from types import SimpleNamespace

import pytest

from edgetrain.cli.deploying.plan import make_plan, parse_settings
from edgetrain.cli.deploying.typed_command import TypedCommand
from edgetrain.cli.doctor import account
from edgetrain.deployment.naming import endpoint_id
from tests.helpers.templates.assemblies import stand_in_artifacts
from tests.helpers.templates.reading import INFERENCE, Assembly

REQUESTS = 10
ENDPOINTS = 5
QUOTAS = {"serverless total concurrency": REQUESTS, "number of serverless endpoints": ENDPOINTS}
IMAGE_URI = "123456789012.dkr.ecr.eu-west-1.amazonaws.com/edgetrain/serve:v1"
OWN_INSTANCES = "endpoints=yes instance_type=ml.c5.large"
SHARED_INSTANCE = "endpoints=yes shared_instance_type=ml.c5.large"
#: Between these, at most three tasks have an endpoint at once.
USUAL = (
    *("", "endpoints=yes", "serve=objects", "serve=my-pumps", "serve=objects,my-pumps"),
    *("serve=objects,detection,my-pumps", OWN_INSTANCES, SHARED_INSTANCE, f"{OWN_INSTANCES} {SHARED_INSTANCE}"),
    "endpoints=yes serverless_concurrency=1",
)
FOUR_TASKS = "serve=objects,detection,my-pumps,fans"
SETTINGS = (
    *(*USUAL, FOUR_TASKS, "serve=fans,valves", "serve=fans,valves,belts,gears"),
    "endpoints=yes serverless_concurrency=3",
    *("serve=objects serverless_concurrency=5", "endpoints=shared serverless_concurrency=10"),
)


@dataclass(frozen=True)
class Endpoint:
    """An endpoint of a template. `share` is 0 on an instance."""

    output: str
    share: int
    waits_for: frozenset[str] = frozenset()


def make_earlier(shared: int, **own: int) -> dict[str, Endpoint]:
    """Return the endpoints of an earlier release, in which the shared one waits for the others."""
    found = {f"{task.title()}Serverless": Endpoint(task.title(), share) for task, share in own.items()}
    return found | ({"SharedServerless": Endpoint("Shared", shared, frozenset(found))} if shared else {})


EARLIER = {
    "0.3": make_earlier(0, objects=5, detection=5),
    "0.7": make_earlier(3, objects=3, detection=3),
    "0.7 shared": make_earlier(5),
    "0.7 objects": make_earlier(5, objects=5),
}


@pytest.fixture(scope="module")
def template_of(tmp_path_factory):
    """Return a function from settings to the endpoints of their template,
    by their logical ids without the common end.
    """
    from stacks.application import make_app
    from stacks.inference import InferenceStack
    from stacks.serving import read_serving_settings
    from stacks.storage import StorageStack

    artifacts = stand_in_artifacts(tmp_path_factory.mktemp("artifacts"))

    def shorten(logical_id):
        return logical_id.rpartition("Endpoint")[0]

    @cache
    def synthesise(settings):
        folder = tmp_path_factory.mktemp("endpoints")
        app = make_app(outdir=str(folder), context={"image_uri": IMAGE_URI, **dict(settings)})
        storage = StorageStack(app, "EdgetrainStorage").storage
        InferenceStack(app, INFERENCE, storage=storage, serving=read_serving_settings(app), artifacts=artifacts)
        app.synth()
        template = Assembly(folder).raw_template(INFERENCE)
        found = {}
        for name, output in template["Outputs"].items():
            if name.endswith("Endpoint"):
                logical_id = output["Value"]["Fn::GetAtt"][0]
                resource = template["Resources"][logical_id]
                config = template["Resources"][resource["Properties"]["EndpointConfigName"]["Fn::GetAtt"][0]]
                (variant,) = config["Properties"]["ProductionVariants"]
                share = variant.get("ServerlessConfig", {}).get("MaxConcurrency", 0)
                waits_for = frozenset(map(shorten, resource.get("DependsOn", ())))
                found[shorten(logical_id)] = Endpoint(shorten(name), share, waits_for)
        return found

    def find(settings):
        named = parse_settings(settings.split()) if isinstance(settings, str) else settings
        return synthesise(frozenset((name, value) for name, value in named.items() if value))

    return find


def list_moments(start, goal):
    """Return the shares at every moment at which CloudFormation may be on its way to `goal`.

    It deletes nothing before the end.
    """
    reached = frontier = {frozenset()}
    while frontier:
        frontier = {done | {name} for done in frontier for name in goal.keys() - done if goal[name].waits_for <= done}
        reached = reached | frontier
    return [start | {name: goal[name].share for name in done} for done in reached]


def fits(before, after, *, with_rollback=True):
    moments = list_moments({name: one.share for name, one in before.items()}, after)
    if with_rollback:
        moments += [later for failure in moments for later in list_moments(failure, before)]
    return all(sum(one.values()) <= REQUESTS and sum(map(bool, one.values())) <= ENDPOINTS for one in moments)


def list_needs(settings):
    """Return what `edgetrain deploy` asks of the doctor."""
    plan = make_plan((), {}, {}, added=(), given={"serve": ""} | settings, reset=False)
    return replace(plan, command=TypedCommand((), settings)).list_needs()


def examine(deployed, wanted, monkeypatch):
    """Return the doctor's finding on the update, in a new account with these endpoints; None if it has none."""
    outputs = {f"{one.output}Endpoint": name for name, one in deployed.items()}
    outputs[f"{endpoint_id('my-pumps')}Task"] = "my-pumps"

    def describe(EndpointName):  # noqa: N803 (boto3's)
        share = deployed[EndpointName].share
        return {"ProductionVariants": [{"CurrentServerlessConfig": {"MaxConcurrency": share}} if share else {}]}

    pages = SimpleNamespace(paginate=lambda: [{"Endpoints": [{"EndpointName": name} for name in deployed]}])
    sagemaker = SimpleNamespace(get_paginator=lambda _: pages, describe_endpoint=describe)
    monkeypatch.setattr(account.serverless, "stack_outputs", lambda *_: outputs)
    monkeypatch.setattr(account, "_sagemaker_quotas", lambda *_: QUOTAS)
    monkeypatch.setattr(account, "_session", lambda _: SimpleNamespace(region_name="eu-west-1"))
    findings = {one.what: one for one in account._sagemaker(SimpleNamespace(client=lambda _: sagemaker), wanted)}
    update = findings.pop(account.serverless.UPDATE, None)
    assert all(one.level != "fail" for one in findings.values())
    return update


def test_usual_changes_and_their_rollbacks_fit_under_a_plain_cdk_deploy(template_of):
    assert [pair for pair in product(USUAL, USUAL) if not fits(*map(template_of, pair))] == []


@pytest.mark.parametrize(
    ("release", "settings"),
    [("0.7", "endpoints=yes"), ("0.7", ""), ("0.7 shared", "endpoints=yes"), ("0.7 objects", "serve=objects")],
)
def test_an_upgrade_and_its_rollback_fit_under_a_plain_cdk_deploy(template_of, release, settings):
    assert fits(EARLIER[release], template_of(settings))


def test_existing_endpoints_make_room_first(template_of):
    assert fits(EARLIER["0.3"], template_of("endpoints=yes"), with_rollback=False)
    for before in ("", "endpoints=yes", "serve=objects,detection,my-pumps"):
        assert fits(template_of(before), template_of(FOUR_TASKS), with_rollback=False)


def test_the_simulation_finds_what_release_0_7_exceeded():
    three = EARLIER["0.7"]
    one = EARLIER["0.7 shared"]
    assert not fits(one, three, with_rollback=False)
    assert not fits(three, one, with_rollback=False)
    shared_first = {
        name: replace(one, waits_for=frozenset({"SharedServerless"} - {name})) for name, one in three.items()
    }
    assert (fits(one, shared_first, with_rollback=False), fits(one, shared_first)) == (True, False)


@pytest.mark.parametrize("start", [*SETTINGS, *EARLIER])
def test_edgetrain_deploy_passes_what_fits_and_names_commands_that_work_for_the_rest(template_of, monkeypatch, start):
    def deploy(before, settings):
        """Return the finding's level, after checking that the simulation agrees if the update is allowed."""
        finding = examine(before, list_needs(settings), monkeypatch)
        level = "ok" if finding is None else finding.level
        assert level == "fail" or fits(before, template_of(settings), with_rollback=level == "ok"), settings
        assert level == "ok" or not fits(before, template_of(settings)), settings
        # Only where a full quota has to make room for a first shared endpoint.
        assert level != "warn" or start == "0.3", settings
        return level, finding

    for text in SETTINGS:
        now = EARLIER.get(start) or template_of(start)
        settings = parse_settings(text.split())
        level, finding = deploy(now, settings)
        if level != "fail":
            continue
        recorded = {}
        for command in re.findall("`edgetrain deploy (.*?)`", finding.do):
            recorded |= parse_settings(shlex.split(command)[1::2])
            assert deploy(now, recorded)[0] != "fail", (text, command)
            now = template_of(recorded)
        assert now == template_of(text), finding


@pytest.mark.parametrize(("start", "level"), [("serve=fans,valves", "ok"), (FOUR_TASKS, "fail")])
def test_the_doctor_assumes_that_served_tasks_stay(template_of, monkeypatch, start, level):
    """It is given only their number."""
    finding = examine(template_of(start), account.Wanted(endpoints=2), monkeypatch)
    assert finding.level == level
    assert level == "ok" or "deploy first with -c serverless_concurrency=2, and then set these back" in finding.do


def test_without_a_number_the_doctor_counts_the_deployed_endpoints(template_of, monkeypatch):
    finding = examine(template_of("endpoints=yes"), account.Wanted(serverless_concurrency=3), monkeypatch)
    assert finding.found.endswith("10 concurrent requests in 3 endpoints")
