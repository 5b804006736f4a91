"""The doctor names the release of a deployment, and says whether its data are migrated."""

import json
import os
import sqlite3
from contextlib import closing

import pytest

from edgetrain import __version__
from edgetrain.aws.row_keys import DYNAMO_MIGRATION
from edgetrain.cli.doctor import machine, releases
from edgetrain.cloud.outputs import require_format
from edgetrain.cloud.releases.upgrades import finish_upgrade, plan_upgrade
from edgetrain.contracts.migration import MigrationRow
from edgetrain.errors import DataInvalid, NotDeployed, UsageError
from edgetrain.migrations.deployment.catalogue import FORMAT, STEPS
from edgetrain.storage.rows import row_item
from localcloud.durable import Row, Store
from tests.helpers.fakes.devices import MemoryTable
from tests.helpers.fakes.migration import migrate
from tests.helpers.fakes.stores import MemoryStore

OUTPUTS = {"LedgerTable": "table", "StateMachineArn": "machine"}
TODAY = {"Release": __version__, "RoundsFormat": str(FORMAT)}


class Account(MemoryTable):
    """A connection to the user's own stack and its state table."""

    stack = "Mine"
    endpoint = None

    def __init__(self, **outputs):
        super().__init__()
        self.outputs = OUTPUTS | outputs

    def client(self, service):
        return self

    def describe_stacks(self, **asked):
        outputs = [{"OutputKey": f"Edgetrain{name}", "OutputValue": value} for name, value in self.outputs.items()]
        return {"Stacks": [{"StackName": self.stack, "StackStatus": "UPDATE_COMPLETE", "Outputs": outputs}]}


def store_stack(folder, outputs, progress=None):
    listed = [{"key": name, "value": value} for name, value in outputs.items()]
    stack = {"name": "EdgetrainFederated", "template": "", "outputs": listed}
    store = Store(folder)
    store.put(Row("stack", "", "first", json.dumps(stack)))
    if progress is not None:
        key = (DYNAMO_MIGRATION, "rounds")
        store.put(Row("item", "table", json.dumps([["S", part] for part in key]), json.dumps(row_item(*key, progress))))
    store.close()


def test_the_doctor_warns_until_each_deployed_stack_is_migrated():
    account = Account(ApiUrl="url")
    assert plan_upgrade(account).startswith(f"from a release between 0.1 and 0.6 to {__version__}")
    (before,) = releases.check_cloud(account)
    assert (before.level, len(before.release.steps)) == ("warn", len(STEPS))
    account.outputs |= TODAY
    migrate(account, part="rounds")
    assert plan_upgrade(account) is None
    (halfway,) = releases.check_cloud(account)
    assert (halfway.level, halfway.found) == ("warn", f"{__version__}, but the migration of its data has not finished")
    migrate(account, part="api")
    (after,) = releases.check_cloud(account)
    assert (after.level, after.release.steps, after.release.is_upgrade_unfinished) == ("ok", (), False)


def test_setup_migrates_a_restored_table_but_not_for_a_stack_that_is_not_upgraded(monkeypatch):
    monkeypatch.setattr("edgetrain.cloud.releases.upgrades.S3ObjectStore", lambda *_: MemoryStore())
    account = Account(ApiUrl="url", DataBucket="data", RunsBucket="runs", ModelsBucket="models", **TODAY)
    finish_upgrade(account, print)
    assert [*account.rows[DYNAMO_MIGRATION]] == ["rounds"]
    del account.outputs["ApiUrl"]
    assert [finding.level for finding in releases.check_cloud(account)] == ["ok"]


def test_commands_on_devices_need_todays_format_in_all_stacks():
    require_format(OUTPUTS | TODAY)
    with pytest.raises(NotDeployed, match="not migrated"):
        require_format(OUTPUTS | TODAY | {"ApiUrl": "url"})
    with pytest.raises(DataInvalid, match=r"install 99\.0\.0 or later"):
        require_format(OUTPUTS | {"Release": "99.0.0", "RoundsFormat": str(FORMAT + 1)})


def test_a_cloud_that_the_earlier_release_has_started_is_not_upgraded_without_a_backup(monkeypatch, tmp_path):
    Store(tmp_path).close()
    monkeypatch.setattr("edgetrain.cloud.releases.upgrades.find_data_dir", lambda _: tmp_path)
    with pytest.raises(UsageError, match="has to be backed up before it changes: run `edgetrain down`"):
        plan_upgrade(Account(Release="0.8.0"))


def test_a_newer_deployment_gets_a_warning_and_is_not_downgraded():
    major, minor, *_ = __version__.split(".")
    newer = f"{major}.{int(minor) + 100}.0"
    account = Account(Release=newer)
    (finding,) = releases.check_cloud(account)
    assert (finding.level, finding.found) == ("warn", f"{newer}, newer than the installed {__version__}")
    with pytest.raises(UsageError, match=f"install {newer} or later"):
        plan_upgrade(account)


def test_up_names_an_upgrade_and_reports_on_it_after_the_deployment(edgetrain_, deployment, monkeypatch):
    monkeypatch.setattr("edgetrain.cloud.releases.upgrades.plan_upgrade", lambda _: "from 0.3")
    monkeypatch.setattr(
        "edgetrain.cloud.releases.upgrades.finish_upgrade", lambda *_: deployment.events.append("finish")
    )
    assert "Upgrading from 0.3." in edgetrain_("up", "--detach", "--no-web").stderr
    steps = [event.split()[0] for event in deployment.events]
    assert steps.index("deploy") < steps.index("finish")


def test_a_stopped_data_directory_in_text_and_json(edgetrain_, tmp_path, monkeypatch):
    monkeypatch.setattr(machine, "of_every_target", list)
    monkeypatch.setattr(machine, "of_the_embedded_cloud", lambda *_: [])
    folder = tmp_path / "what? #1"
    store_stack(folder, OUTPUTS | {"Release": "0.7.0"})
    doctor = ("doctor", "--data-dir", str(folder))
    brief = edgetrain_(*doctor)
    assert (brief.code, len(brief.stdout.splitlines())) == (0, 2)
    assert brief.stdout.startswith("warn  release: 0.7.0, older than")
    printed = edgetrain_(*doctor, "--verbose").stdout
    steps = edgetrain_(*doctor, "--json").document["release"]["steps"]
    assert steps[-1]["release"] == "0.7.0"
    assert all(step["text"] in printed for step in steps)
    assert [path.name for path in folder.iterdir()] == ["store.sqlite"]


def test_what_the_migration_has_left_is_a_warning(tmp_path):
    progress = MigrationRow(step=FORMAT, is_finished=True, release=__version__, warnings=("Version 1 is damaged.",))
    store_stack(tmp_path, OUTPUTS | TODAY, progress)
    (finding,) = releases.check_data_dir(tmp_path)
    assert (finding.level, finding.do) == ("warn", "Version 1 is damaged.")


def test_without_evidence_it_does_not_guess(tmp_path):
    assert list(releases.check_data_dir(tmp_path)) == []
    store_stack(tmp_path, {"LedgerTable": "table"})
    (only_storage,) = releases.check_data_dir(tmp_path)
    assert only_storage.found.startswith("unknown, because")
    (tmp_path / "store.sqlite").write_text("not a database")
    (damaged,) = releases.check_data_dir(tmp_path)
    assert (damaged.level, damaged.what) == ("fail", "stored data")
    assert "backup" in damaged.do


@pytest.mark.parametrize(("lost", "words"), [("store.sqlite", "missing or empty"), ("objects/ab/abcd", "s3://runs/k")])
def test_a_lost_file_is_a_failure(tmp_path, lost, words):
    store = Store(tmp_path)
    store.put(Row("object", "runs", "k", json.dumps([{"sha256": "abcd", "contentsize": 4}, {"version": "deleted"}])))
    store.close()
    (tmp_path / "objects/ab").mkdir(parents=True)
    (tmp_path / "objects/ab/abcd").write_text("body")
    assert list(releases.check_data_dir(tmp_path)) == []
    (tmp_path / lost).unlink()
    (finding,) = releases.check_data_dir(tmp_path)
    assert finding.level == "fail"
    assert words in finding.found


@pytest.mark.parametrize("name", ["store.sqlite", "executions.sqlite"])
def test_damage_in_any_page_of_a_database_is_a_failure(tmp_path, name):
    store_stack(tmp_path, OUTPUTS)
    with closing(sqlite3.connect(tmp_path / name)) as database:
        database.executescript("create table other (text); insert into other values (zeroblob(50000));")
    assert [finding.level for finding in releases.check_data_dir(tmp_path)] == ["warn"]
    with (tmp_path / name).open("r+b") as file:
        file.seek(-20_480, os.SEEK_END)
        file.write(b"\xff" * 4096)
    (finding,) = releases.check_data_dir(tmp_path)
    assert finding.level == "fail"
    assert f"{name} is damaged" in finding.found
    assert finding.do.startswith("restore the whole data directory")
