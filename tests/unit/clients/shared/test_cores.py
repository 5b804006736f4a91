"""A device and a site work on all their cores, or on as many as their owner allows."""

import os

import pytest

from edgetrain.cli.commands.device_run import run
from edgetrain.clients.site.policy_file import policy_of
from edgetrain.errors import SiteInvalid, UsageError
from edgetrain.models.runtime import programs
from edgetrain.owners.site import serving
from edgetrain.owners.site.checking import find_core_limit
from edgetrain.sdk.sites.owner import open_site
from tests.helpers.devices.terms import OWN
from tests.helpers.fakes.cores import has_cores
from tests.helpers.fakes.programs import ToyProgram
from tests.helpers.owners import OnServer, WithPolicy

IN_ACCOUNT = {"name": "a", "account": "1" * 12, "operator": "2" * 12, "api": "https://api.example"}
TASKS = {"tasks": {"toy": {"data": "s3://bucket/"}}}
#: The option, the policy's line, and then the threads, the variable for a trainer, and the words for the owner.
LIMITS = [
    (None, "", 4, None, "4 cores"),
    (99, "", 4, None, "4 cores"),
    (3, "", 3, "3", "3 of 4 cores"),
    (3, "cores = 2\n", 2, "2", "2 of 4 cores"),
    (1, "cores = 2\n", 1, "1", "1 of 4 cores"),
]


@pytest.fixture
def used(monkeypatch) -> set[tuple[int, str | None]]:
    """Return the threads that programs get on a machine with four cores,
    each with the variable that a trainer would see.
    """
    seen = set()
    has_cores(monkeypatch, 4)
    monkeypatch.delenv("OMP_NUM_THREADS", raising=False)
    monkeypatch.setattr(programs, "TrainingProgram", ToyProgram)
    monkeypatch.setattr(
        ToyProgram, "use_threads", lambda _, threads: seen.add((threads, os.getenv("OMP_NUM_THREADS"))), raising=False
    )
    return seen


@pytest.mark.parametrize(("option", "line", "threads", "variable", "words"), LIMITS)
def test_a_device_trains_within_its_limits(client, used, monkeypatch, option, line, threads, variable, words):
    owner = WithPolicy(client)
    given = {"policy": owner.file(line)} if line else {"data": client.folder / "data"}
    monkeypatch.setattr(owner, "_work", lambda: owner._train(cores=option, **given))
    assert owner.turn(**OWN), owner.shown
    assert used == {(threads, variable)}
    assert f"training uses {words}" in owner.shown


def test_a_device_that_runs_a_model_takes_the_limit_only_for_its_training(client):
    with pytest.raises(UsageError, match="--cores is for training"):
        run(task="toy", once=True, folder=client.folder / "device", cores=1)


@pytest.mark.parametrize(("option", "line", "threads", "variable", "words"), LIMITS)
def test_a_server_works_within_its_limits(client, used, monkeypatch, option, line, threads, variable, words):
    owner = OnServer(client)
    site = open_site(owner.file(f'name = "porch"\n{line}'), progress=False)
    site.key(renew=True)  # which begins the log
    monkeypatch.setattr(serving.membership, "identity_of", lambda *_: None)
    monkeypatch.setattr(serving.Courier, "_call", lambda _self, _policy, call: call(owner))
    monkeypatch.setattr(serving, "UrllibHttp", lambda: client.cloud)
    monkeypatch.setattr(serving, "load_program", client._load)
    monkeypatch.setattr(site, "_note", print)
    monkeypatch.setattr(owner, "_work", lambda: site.serve(once=True, cores=option))
    assert owner.turn(**OWN), owner.shown
    assert used == {(threads, variable)}
    assert f"Site porch works on {words}." in owner.shown
    with pytest.raises(UsageError, match="cores is 0"):
        site.serve(cores=0)


@pytest.mark.parametrize(("line", "threads"), [("", 3), ("cores = 2\n", 2)])
def test_a_sites_function_has_the_cores_of_its_memory(client, used, monkeypatch, line, threads):
    monkeypatch.setenv("AWS_LAMBDA_FUNCTION_MEMORY_SIZE", "5400")
    owner = OnServer(client)
    monkeypatch.setattr(owner, "file", lambda beginning: OnServer.file(owner, line + beginning))
    assert owner.turn(**OWN), owner.shown
    assert used == {(threads, None)}


@pytest.mark.parametrize(
    ("settings", "expected"),
    [
        ({}, 2),
        ({"memory_mb": 10_240}, 6),
        ({"memory_mb": 10_240, "cores": 3}, 3),
        ({"instance_type": "ml.m5.large"}, None),
    ],
)
def test_the_check_knows_the_cores_of_a_site_in_an_account(settings, expected):
    assert find_core_limit(policy_of(IN_ACCOUNT | TASKS | settings, "policy")) == expected


@pytest.mark.parametrize("given", [0, -2, "two", 1.5, True])
def test_a_bad_limit_in_a_policy_is_refused_by_name(given):
    with pytest.raises(SiteInvalid, match=r"^policy: cores is .*: expected"):
        policy_of({"cores": given, "tasks": {"toy": {}}}, "policy")


def test_a_policy_without_a_limit_keeps_what_its_hash_is_made_of():
    assert policy_of({"tasks": {"toy": {}}}, "policy").as_deployed() == '{"tasks":{"toy":{}}}'
