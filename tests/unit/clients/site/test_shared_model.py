"""A site gets the version that it has helped to train, and no other."""

import pytest
from pydantic import ValidationError

from edgetrain import keys
from edgetrain.clients.shared import layout
from edgetrain.common.whole_files import save_file
from edgetrain.contracts import Manifest, PublishModelRequest, SharedModel, SiteStep, TaskFile
from edgetrain.contracts.deletions import DeletionMark
from edgetrain.contracts.versions import VersionAccess
from edgetrain.errors import ApiUnavailable, SiteInvalid
from edgetrain.owners.site.shared_model import SharedDownload, find_last_run
from edgetrain.server.rounds.publish_model import publish_model
from edgetrain.server.state.fleet.suspensions import suspend_site
from edgetrain.storage.base import read_record, write_record
from tests.helpers.rounds.federation import RUN
from tests.helpers.sites.operator import SITES, Operator

NONE = "has published no model with an update of site"
WHEN = "2026-01-01T00:00:00+00:00"


def train(operator: Operator, *rounds: str, **given) -> Manifest:
    """Play and publish a run. Each of `rounds` has the names of the sites that work in it."""
    operator.begin(rounds=len(rounds), **given)
    for number, names in enumerate(rounds, 1):
        operator.open(number)
        operator.let_work(*names.split())
        operator.finish(number)
    # No site answers the last evaluation, so none has seen the last model.
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(operator, "let_work", lambda: None)
        operator.collect(len(rounds))
    key = publish_model(operator.stores, PublishModelRequest(run_id=RUN)).manifest_key
    return read_record(operator.stores.models, key, Manifest)


def fetch(operator: Operator, name: str, run_id: str = RUN) -> SharedDownload:
    site = operator.sites[name]
    offered = site.courier.serve(SiteStep(step="model", policy=site.policy, run_id=run_id)).model
    return SharedDownload(offered, operator, lambda _: None)


@pytest.mark.parametrize("budget", [{}, {"max_example_epsilon": 8}])
def test_a_site_gets_exactly_the_published_files(operator: Operator, tmp_path, budget):
    for site in operator.sites.values():
        site.allow(budget)
        site.join("")
    manifest = train(operator, "north south west", "south west", min_clients=2)
    assert manifest.lineage.is_private == bool(budget)
    (folder := tmp_path / "saved").mkdir()
    fetch(operator, "north", find_last_run(operator.sites["north"].store)).open_source().stage(folder)
    files = {file.name: file.read_bytes() for file in folder.iterdir()}
    assert Manifest.model_validate_json(files.pop(keys.MANIFEST_FILE)) == manifest
    assert files == {entry.name: operator.stores.models.get(entry.key) for entry in manifest.files}
    assert files[keys.WEIGHTS_FILE] == operator.model(2)


@pytest.mark.parametrize("given", [{"sites": ["south", "west"]}, {"min_clients": 2}], ids=["not asked", "has refused"])
def test_a_site_without_an_update_gets_nothing(operator: Operator, given):
    operator.sites["north"].store.put(layout.PAUSED, b"")
    train(operator, "north south west", **given)
    assert fetch(operator, "south").manifest.version == 1
    with pytest.raises(SiteInvalid, match=NONE):
        fetch(operator, "north")
    with pytest.raises(SiteInvalid, match="has trained in no run"):
        find_last_run(operator.sites["north"].store)


def test_a_run_that_is_unknown_or_unfinished_has_no_model(operator: Operator):
    operator.begin(rounds=2)
    operator.play()
    for run_id in (RUN, "other"):
        with pytest.raises(SiteInvalid, match=NONE):
            fetch(operator, "north", run_id)


def test_a_later_site_of_the_same_name_gets_nothing(operator: Operator, tmp_path):
    train(operator, "north south west")
    north = operator.sites["north"]
    north.courier.serve(SiteStep(step="leave", policy=north.policy))
    operator.now += 3600
    operator.sites["north"] = operator.new_site("north", SITES["north"][0], tmp_path)
    operator.sites["north"].join(operator.code("north", SITES["north"][0]))
    with pytest.raises(SiteInvalid, match=NONE):
        fetch(operator, "north")


@pytest.mark.parametrize(
    ("file", "record", "sentence"),
    [
        (keys.ACCESS_FILE, VersionAccess(is_open=False, decided_at=WHEN), "the operator has closed version 1"),
        (keys.DELETED_FILE, DeletionMark(deleted_at=WHEN), "was deleted on 2026-01-01"),
    ],
)
def test_a_closed_or_deleted_version_is_withheld(operator: Operator, file, record, sentence):
    train(operator, "north south west")
    write_record(operator.stores.models, keys.model_file("toy", 1, file), record)
    with pytest.raises(SiteInvalid, match=sentence):
        fetch(operator, "north")


def test_a_suspended_site_gets_nothing(operator: Operator):
    train(operator, "north south west")
    suspend_site(operator.rows, operator.devices, operator.waiting, operator.rows.site("north"), WHEN)
    with pytest.raises(SiteInvalid, match="site north is suspended"):
        fetch(operator, "north")


def test_a_file_with_other_content_is_not_saved(operator: Operator, tmp_path, monkeypatch):
    train(operator, "north south west")
    download = fetch(operator, "north")
    monkeypatch.setattr(operator, "pieces", lambda *_: iter([operator.model(0)]))
    with pytest.raises(ApiUnavailable, match="does not match its SHA-256"):
        save_file(tmp_path / "weights", download.download_weights())
    assert not (tmp_path / "weights").exists()


@pytest.mark.parametrize("name", ["../site.toml", "/etc/passwd", "a/b", "..", ".hidden"])
def test_an_operator_cannot_name_a_file_outside_the_folder(name):
    file = TaskFile(url="https://files.example", sha256="0" * 64, size=0)
    with pytest.raises(ValidationError, match="should match pattern"):
        SharedModel(task="toy", version=1, manifest="{}", files={name: file})
