"""Sites in their own accounts and on servers of one embedded cloud, beside a simulation of the same clients."""

import json
import os
import re
import shutil
from collections.abc import Iterator
from contextlib import chdir
from dataclasses import dataclass
from pathlib import Path

import dp_accounting
import numpy as np
import pandas as pd
import pytest
from botocore.exceptions import ClientError
from typer.testing import CliRunner

import edgetrain
from benchmarks.speed.sites import as_simulated
from edgetrain.cli.app import app
from edgetrain.clients.shared import layout
from edgetrain.cloud.accounts import connect_account, start_account
from edgetrain.cloud.connection import Connection
from edgetrain.datasets.public.hospitals import LABEL, tables
from edgetrain.errors import DataFileInvalid, PrivacyBudgetSpent, QuorumNotReached, SiteInvalid, SitesFailed
from edgetrain.federated.privacy.site_budgets import get_metrics_noise
from localcloud.place import FIRST, Place
from tests.helpers.sites.descriptions import assert_true_figures
from tests.helpers.sites.serving import while_serving

HOSPITALS = ("cleveland", "hungarian", "switzerland", "va")
#: An opt-in region.
ZURICH = "eu-central-2"
MARKER = "Erika Mustermann"
MEASURES = ("age", "pressure", "cholesterol", "pulse", "weight", "glucose")
UNITS = 32


@dataclass
class World:
    """An operator without data. Its sites have the tables in `folder/tables`; the last one is a server."""

    folder: Path
    operator: edgetrain.Deployment
    sites: dict[str, edgetrain.Site]

    def account(self, name: str) -> Connection:
        return connect_account(self.folder / "cloud", self.sites[name].policy.account)

    def while_serving(self, call):
        """Return the result of a call, during which the servers do their work."""
        return while_serving([site for site in self.sites.values() if site.policy.account is None], call)


def joined(folder: Path, operator: edgetrain.Deployment, task: str, first_account: int) -> World:
    """Give each table in `folder/tables` its site. The first is in Zurich, and its data have its owner's key."""
    files = sorted((folder / "tables").iterdir())
    sites = {}
    connect_account(folder / "cloud", FIRST.account).client("account").enable_region(RegionName=ZURICH)
    for number, file in enumerate(files):
        name = file.stem
        account = None if file == files[-1] else str(first_account + number)
        if account is None:
            (place := folder / name / "data").mkdir(parents=True)
            shutil.copy(file, place)
        else:
            owner = start_account(folder / "cloud", account, region=None if number else ZURICH)
            s3 = owner.client("s3")
            place = f"s3://{name}/{task}"
            encryption = {}
            s3.create_bucket(Bucket=name, **Place(account, owner.region).bucket_location())
            if not number:
                key = owner.client("kms").create_key()["KeyMetadata"]["Arn"]
                encryption = {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": key}
            s3.put_object(Bucket=name, Key=f"{task}/{file.name}", Body=file.read_bytes(), **encryption)
        invitation = operator.sites.invite(name, task=task, account=account, server=account is None)
        policy = folder / name / "site.toml"
        edgetrain.new_site(invitation, place, policy, epsilon=False, data_dir=folder / "cloud", progress=False)
        policy.write_text(as_simulated(policy.read_text()))
        sites[name] = edgetrain.open_site(policy, data_dir=folder / "cloud", progress=False)
        if account is not None:
            sites[name].deploy()
        sites[name].join()
    return World(folder, operator, sites)


@pytest.fixture(scope="module")
def operator(tmp_path_factory) -> Iterator[tuple[Path, edgetrain.Deployment]]:
    folder = tmp_path_factory.mktemp("sites")
    try:
        yield folder / "cloud", edgetrain.up(folder / "cloud", stacks=["EdgetrainEdge"], progress=False)
    finally:
        edgetrain.down(folder / "cloud")


def place(operator, folder: Path) -> Path:
    (folder / "cloud").symlink_to(operator[0])
    (folder / "tables").mkdir()
    return folder


@pytest.fixture(scope="module")
def world(operator, tmp_path_factory) -> World:
    folder = place(operator, tmp_path_factory.mktemp("tumours"))
    for name, text in tables().items():
        (folder / "tables" / f"{name}.csv").write_text(text)
    return joined(folder, operator[1], "tumours", 111122223330)


def same_as_simulated(world: World, task: str, label: str) -> None:
    """Generate the task from the sites' sums, and train it at the sites and in a simulation."""
    operator = world.operator
    names = list(world.sites)
    with chdir(world.folder):
        file = operator.sites.write_task(
            task, world.while_serving(lambda: operator.sites.describe(task)), label_column=label
        )
        run = operator.federate(file, sites=names, rounds=3, secure_aggregation=True)
        with pytest.raises(QuorumNotReached, match=rf"{', '.join(names)} \(SiteRefused: program"):
            world.while_serving(run.wait)
        assert {site.approve() for site in world.sites.values()} == {operator.sites.program(file)}
        found = world.while_serving(run.resume().wait).run
        data = edgetrain.DataOptions(csv="tables", test_share=0.2)
        simulated = edgetrain.simulate(file, data=data, rounds=3, progress=False, processes=1).run
    assert found.model.sha256 == simulated.model.sha256
    for ours, theirs in zip(found.rounds, simulated.rounds, strict=True):
        assert ours.metrics == pytest.approx(theirs.metrics, abs=1e-5)


def test_the_description_is_that_of_all_tables_together(world: World):
    description = world.while_serving(lambda: world.operator.sites.describe("tumours"))
    tables = [*map(pd.read_csv, (world.folder / "tables").iterdir())]
    rows = pd.concat(tables)
    columns = {column.name: column for column in description.columns}
    assert (description.rows, columns.pop(LABEL).words) == (569, {"benign": 357, "malignant": 212})
    assert description.is_pooled
    for name, column in columns.items():
        assert_true_figures(column, rows[name])
        assert column.get_moments()[0] == pytest.approx(rows[name].mean(), abs=rows[name].std() / 8)
    assert sum(column.mean is not None for column in columns.values()) > len(columns) / 2
    grouped = world.while_serving(lambda: world.operator.sites.describe("tumours", by=LABEL))
    assert [(group.name, group.rows) for group in grouped.groups] == [("benign", 357), ("malignant", 212)]
    for group in grouped.groups:
        for column in group.columns:
            assert_true_figures(column, rows[rows[LABEL] == group.name][column.name])
    with pytest.raises(SitesFailed, match=r"north, south \(subset"):
        world.operator.sites.describe("tumours", ["north", "south"])


def test_sites_give_the_model_and_the_metrics_of_a_simulation(world: World):
    same_as_simulated(world, "tumours", LABEL)
    assert "def model():" in (world.folder / "tumours.py").read_text(), "the sites share no sums"
    assert (
        not world.account("north")
        .client("stepfunctions")
        .list_executions(
            stateMachineArn=world.account("north")
            .client("stepfunctions")
            .list_state_machines()["stateMachines"][0]["stateMachineArn"],
            statusFilter="FAILED",
        )["executions"]
    )


def texts_of(account: Connection) -> Iterator[str]:
    """Yield all log lines and histories of an account."""
    logs = account.client("logs")
    machines = account.client("stepfunctions")
    for group in logs.describe_log_groups()["logGroups"]:
        for page in logs.get_paginator("filter_log_events").paginate(logGroupName=group["logGroupName"]):
            yield from (event["message"] for event in page["events"])
    for machine in machines.list_state_machines()["stateMachines"]:
        for execution in machines.list_executions(stateMachineArn=machine["stateMachineArn"])["executions"]:
            yield json.dumps(
                machines.get_execution_history(executionArn=execution["executionArn"])["events"], default=str
            )


def test_a_marker_in_the_data_is_in_no_log_history_or_message(world: World):
    north = world.sites["north"]
    s3 = world.account("north").client("s3")
    s3.put_object(Bucket="north", Key=f"tumours/{MARKER}.csv", Body=f"{MARKER},age\n1,2\n".encode())
    try:
        with pytest.raises(SitesFailed, match=r"north \(data: its data cannot be used") as failed:
            world.operator.sites.describe("tumours", ["north", "south"])
    finally:
        s3.delete_object(Bucket="north", Key=f"tumours/{MARKER}.csv")
    assert MARKER in north.log(1).entries[0].notes[0]
    operator = connect_account(world.folder / "cloud", north.policy.operator)
    texts = [str(failed.value), *texts_of(world.account("north")), *texts_of(operator)]
    assert len(texts) > 50
    assert [text for text in texts if MARKER in text] == []


def test_a_key_that_admits_only_the_owner_and_a_disabled_region_are_named_also_at_joining(world: World):
    north = world.sites["north"]
    owner = world.account("north")
    sites = world.operator.sites
    kms = owner.client("kms")
    s3 = owner.client("s3")
    key = north.policy.data_key
    regions = connect_account(world.folder / "cloud", FIRST.account).client("account")
    before = kms.get_key_policy(KeyId=key, PolicyName="default")["Policy"]
    me = owner.client("sts").get_caller_identity()
    only_me = {"Effect": "Allow", "Principal": {"AWS": me["Arn"]}, "Action": "kms:*", "Resource": "*"}
    denied = rf"kms:Decrypt on resource: {key}.*its own policy has to allow"
    disabled = f"--region-name {ZURICH}`"

    kms.put_key_policy(
        KeyId=key, PolicyName="default", Policy=json.dumps({"Version": "2012-10-17", "Statement": [only_me]})
    )
    more = {"Bucket": "north", "Key": "tumours/more.csv"}  # which the warm function has not copied
    s3.put_object(**more, Body=tables()["north"].encode(), ServerSideEncryption="aws:kms", SSEKMSKeyId=key)
    with pytest.raises(DataFileInvalid, match=denied):
        north.check()
    with pytest.raises(SitesFailed, match=r"north \(data: "):
        sites.describe("tumours", ["north", "south"])
    assert re.search(denied, north.log(1).entries[0].notes[0])
    regions.disable_region(RegionName=ZURICH)
    with pytest.raises(SitesFailed, match=disabled):
        sites.describe("tumours", ["north", "south"])

    north.leave()
    again = sites.invite("north", task="tumours", account=owner.account)
    north.file.with_name("north.json").write_text(again.model_dump_json())
    with pytest.raises(DataFileInvalid, match=denied):
        north.join()
    kms.put_key_policy(KeyId=key, PolicyName="default", Policy=before)
    s3.delete_object(**more)
    with pytest.raises(SiteInvalid, match=disabled):
        north.join()
    regions.enable_region(RegionName=ZURICH)
    north.join()
    assert sites.list().sites[0].left_at is None


def test_an_owner_withdraws_an_approval_in_its_account(world: World):
    north = world.sites["north"]
    program = "a" * 64
    before = north.approvals().approvals
    for _ in range(2):  # the bucket keeps versions
        north.approve(program)
    assert [one.program for one in north.approvals().approvals if one not in before] == [program]
    north.withdraw(program)
    assert north.approvals().approvals == before


def test_a_site_that_is_gone_or_has_left_is_named(world: World):
    functions = world.account("south").client("lambda")
    functions.delete_function(FunctionName=world.operator.sites.list().sites[1].wake)
    with pytest.raises(SitesFailed, match=r"south \(it cannot be woken"):
        world.operator.sites.describe("tumours", ["north", "south"])
    world.sites["south"].leave()
    with pytest.raises(SiteInvalid, match="'south' has not joined for task tumours: expected some of north, west"):
        world.operator.sites.describe("tumours", ["north", "south"])


def test_an_account_and_a_server_become_peers_and_the_accounts_key_stays_hidden(world: World):
    def describe(*names: str):
        return world.while_serving(lambda: world.operator.sites.describe("tumours", names))

    # The third site has left, so the owners have to accept descriptions without it.
    for name in ("north", "west"):
        file = world.sites[name].file
        file.write_text(file.read_text().replace("min_group =", "description_series = 2\nmin_group ="))
        world.sites[name] = edgetrain.open_site(file, data_dir=world.folder / "cloud", progress=False)
    north = world.sites["north"]
    west = world.sites["west"]
    north.deploy()
    with_keeper = describe("north", "west")
    north.peer("west", west.key())
    west.peer("north", north.key())
    with pytest.raises(SiteInvalid, match="north has pinned no peers"):
        describe("north", "west")
    north.deploy()
    assert describe("north", "west") == with_keeper
    tally = north.log(1).entries[0].record.output.result.tally
    assert (tally.seed, tally.context is not None) == (None, True)
    with pytest.raises(SiteInvalid, match=r"north would refuse \(cohort"):
        describe("north")
    with pytest.raises(ClientError, match="AccessDenied"):
        world.account("north").client("s3").get_object(Bucket=north._home._output("Bucket"), Key=layout.PEER_KEY_FILE)


def test_four_hospitals_give_the_model_of_a_simulation(request, tmp_path):
    heart = Path(os.environ.get("EDGETRAIN_DATASETS", ""), "heart")
    if "EDGETRAIN_DATASETS" not in os.environ or not heart.exists():
        pytest.skip("needs heart in the folder EDGETRAIN_DATASETS (benchmarks/README.md)")
    operator = request.getfixturevalue("operator")
    folder = place(operator, tmp_path)
    for name in HOSPITALS:
        shutil.copy(heart / f"processed.{name}.data", folder / "tables" / f"{name}.data")
    same_as_simulated(joined(folder, operator[1], "heart", 444455556660), "heart", "14")


def rows_in(first: dict, second: dict, rows: np.ndarray) -> set[tuple]:
    """Return the rows that the difference of two models shows:
    a unit's weights change by its bias's change times the input.
    """
    change = [np.float64(first[name]) - second[name] for name in first]
    kernel = next(array for array in change if array.shape == (len(MEASURES), UNITS))
    bias = next(array for array in change if array.shape == (UNITS,))
    used = np.abs(bias) > 1e-7
    read = np.rint(500 + 1000 / 12**0.5 * (kernel[:, used] / bias[used]).T)
    return {*map(tuple, read.tolist())} & {*map(tuple, rows.tolist())}


def test_two_runs_that_differ_in_their_seed_show_no_row_of_sites_with_a_budget(operator, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    deployment = operator[1]
    rows = np.random.default_rng(0).integers(0, 1000, (250, len(MEASURES)))
    sites = []
    table = pd.DataFrame(rows, columns=MEASURES).assign(ill=np.where(rows[:, :3].sum(1) > 1500, "yes", "no"))
    bounds = dict.fromkeys(MEASURES, (0, 1000))
    file = deployment.sites.write_public_task("ward", label_column="ill", classes=["no", "yes"], bounds=bounds)
    # The attack needs units that only one row of a batch activates.
    file.write_text(file.read_text().replace(", gaps=True", "").replace('"elu"', '"relu"'))
    wards = {"one": table[:150], "two": table[150:]}
    attack = {"rounds": 1, "steps": 2, "learning_rate": 0.1, "optimizer": "sgd", "strategy": "fedavg"}

    # Without noise, and in an order that the operator chooses, a last batch of one row shows it.
    plain = {
        "data": {"one": table[:120], "two": table[150:230]},
        "test": table[230:],
        "processes": 1,
        "progress": False,
    }
    assert rows_in(
        *(edgetrain.simulate(file, batch_size=119, seed=seed, **plain, **attack).weights for seed in (1, 2)), rows
    )

    deployment.sites.program(file)
    for name, own in wards.items():
        Path(name).mkdir()
        own.to_csv(f"{name}/rows.csv", index=False)
        invitation = deployment.sites.invite(name, task="ward", server=True, epsilon=8)
        assert invitation.keeper_is_operators is True
        sites.append(edgetrain.new_site(invitation, name, f"{name}.toml", progress=False))
        sites[-1].join()
    world = World(tmp_path, deployment, dict(zip(wards, sites, strict=True)))
    with pytest.raises(SitesFailed, match=r"one, two \(shares: .*`edgetrain tasks new ward --label-column "):
        world.while_serving(lambda: deployment.sites.describe("ward"))
    results = [
        world.while_serving(
            deployment.federate(
                "ward", sites=list(wards), seed=seed, example_epsilon=4, sampling_rate=0.99, **attack
            ).wait
        )
        for seed in (1, 2)
    ]
    assert rows_in(*(result.weights for result in results), rows) == set()

    last = world.while_serving(deployment.federate("ward", sites=list(wards), rounds=1).wait).run
    assert [use.after for use in last.site_needs.budgets] == [
        pytest.approx(site.log().example_epsilon) for site in sites
    ]
    assert (
        deployment.models.show("ward", last.model.version).lineage["metrics_deviation"]
        == last.rounds[0].metrics_deviation
        > 0
    )
    with pytest.raises(PrivacyBudgetSpent, match=r"one, two \(budget: epsilon 7\.\d+ of 8 is spent"):
        deployment.federate("ward", sites=list(wards), example_epsilon=4)


def write_motion(file: Path, seed: int, seconds: int) -> np.ndarray:
    """Write a log at 20 Hz whose second half shakes more, and return the class of each second."""
    time = np.arange(20 * seconds) / 20
    activity = np.where(time < seconds / 2, "sit", "walk")
    ax = np.random.default_rng(seed).normal(0, 0.05, len(time)) + (activity == "walk") * np.sin(2 * np.pi * 3 * time)
    file.parent.mkdir(exist_ok=True)
    pd.DataFrame({"time": time, "ax": ax, "activity": activity}).to_csv(file, index=False)
    return activity[::20]


def test_sites_with_a_budget_train_the_default_task_for_logs_and_pay_for_its_scaling(operator, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    deployment = operator[1]
    sites = {}
    public = "--window 1s --rate 20 --label-column activity --classes sit,walk --bounds ax=-2:2"
    assert CliRunner().invoke(app, f"tasks new moves --input logs {public}").exit_code == 0
    assert "edgetrain.Linear()" in Path("moves.py").read_text()
    deployment.sites.program("moves.py")
    for seed, name in enumerate(("gym", "home")):
        write_motion(Path(name, "log.csv"), seed, 600)
        invitation = deployment.sites.invite(name, task="moves", server=True, epsilon=8)
        sites[name] = edgetrain.new_site(invitation, name, f"{name}.toml", progress=False)
        sites[name].join()
    (checked,) = sites["gym"].check().tasks
    assert "epsilon 8 for each window" in checked.exposure[0]
    assert not any("sums" in line or "refused" in line for line in (*checked.leaves, *checked.notes))

    result = while_serving([*sites.values()], deployment.federate("moves", sites=[*sites], rounds=5).wait)

    truth = write_motion(Path("new.csv"), 2, 100)
    assert np.mean(result.predict("new.csv").classes == truth) > 0.9
    accountant = dp_accounting.rdp.RdpAccountant()
    sent = [entry.record for entry in sites["gym"].log(last=100).entries if entry.record.event == "sent"]
    trainings = [record.about.training.settings for record in sent if record.output.update is not None]
    assert [settings.scaling.rounds for settings in trainings] == [1] * 5
    for settings in trainings:
        accountant.compose(dp_accounting.GaussianDpEvent(settings.example_privacy.noise_multiplier), settings.steps)
    accountant.compose(dp_accounting.GaussianDpEvent(get_metrics_noise(sites["gym"].policy, "moves")))
    assert sites["gym"].log().example_epsilon == pytest.approx(accountant.get_epsilon(1e-5), rel=0.01)
