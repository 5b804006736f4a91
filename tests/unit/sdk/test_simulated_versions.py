"""An imported simulation is measured only on examples that it has not trained on, wherever those come from."""

import shutil
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import edgetrain
from edgetrain import keys
from edgetrain.arguments.given import gather_arguments
from edgetrain.arguments.opening import task_and_data
from edgetrain.cloud.registry import find_model
from edgetrain.cloud.session import Session
from edgetrain.common.reporter import Notes
from edgetrain.contracts import Manifest
from edgetrain.errors import DataInvalid, UsageError
from edgetrain.importing.imports import import_task
from edgetrain.operating.erasure.erase import erase_client
from edgetrain.operating.versions.comparing import compare_on_same_data
from edgetrain.predicting.trained_examples import UNCHECKED
from edgetrain.sdk.models.public import Models
from edgetrain.sdk.runs.evaluating import evaluate_versions
from edgetrain.server.state.current_task import read_index
from edgetrain.server.state.live_version import choose_base
from edgetrain.server.state.memory_state_table import MemoryStateTable
from edgetrain.server.validation.new_tests import NotComparable, find_known_tests
from edgetrain.simulation.clients import folder_stores
from edgetrain.simulation.federation import wrap_as_federation
from edgetrain.storage.base import write_record
from tests.helpers.fakes.workers import without_workers

__all__ = ["without_workers"]  # a fixture

ROWS = pd.DataFrame(np.random.default_rng(0).normal(size=(1500, 4)).round(3), columns=[*"abc", "label"])
HASHES = Path("trial-examples.hashes")


@pytest.fixture(scope="module")
def simulated(tmp_path_factory):
    """Return a folder with two simulations of the first 600 rows, whose seeds are 1 and 2."""
    folder = tmp_path_factory.mktemp("simulated")
    for name, rows in (("first", ROWS[:600]), ("fresh", ROWS[600:]), ("all", ROWS)):
        rows.to_csv(folder / f"{name}.csv", index=False)
    usual = {"data": folder / "first.csv", "model": "trees", "clients": 2, "baselines": False, "progress": False}
    edgetrain.simulate(folder / "crop.py", rounds=2, seed=1, save=folder / "trial", processes=1, **usual)
    edgetrain.simulate(folder / "crop.py", rounds=2, seed=2, processes=1, **usual).save(folder / "other")
    return folder


class Cloud:
    def __init__(self):
        self.notes = []
        self.session = Session(lambda: None, Notes(self.notes.append))
        self.federation = self.session.federation = wrap_as_federation(folder_stores(Path("cloud"), MemoryStateTable()))
        self.import_model = Models(self.session).import_pretrained

    def import_data(self, file, seed):
        given = gather_arguments(task=Path("crop.py"), data=Path(file), seed=seed, clients=2)
        with task_and_data(given, self.session.reporter) as (task, source):
            import_task(self.federation, task, source, seed=seed, progress=self.notes.append)

    def count_tests(self):
        """Return on how many of how many test examples version 1 is measured."""
        index = read_index(self.federation.data, "crop")
        known = find_known_tests(index, [find_model(self.federation, "crop", 1)], self.federation.models.get)
        return index.without_tests(known).test_examples, index.test_examples


@pytest.fixture
def cloud(simulated, tmp_path, monkeypatch):
    monkeypatch.chdir(shutil.copytree(simulated, tmp_path / "work"))
    return Cloud()


def test_the_hashes_lie_beside_the_folder_and_only_their_owner_reads_them(simulated):
    assert [file.name for file in sorted(simulated.rglob("*.hashes"))] == ["other-examples.hashes", HASHES.name]
    assert (simulated / HASHES).stat().st_mode & 0o077 == 0


def test_after_the_data_a_simulation_with_another_seed_is_not_comparable_and_a_schedule_starts_anew(cloud):
    cloud.import_data("first.csv", 0)
    cloud.import_model("trial")
    with pytest.raises(NotComparable, match=r"version 1 has trained on \d+ of the"):
        cloud.count_tests()
    assert "not comparable" in cloud.notes[-1]
    index = read_index(cloud.federation.data, "crop")
    given, remark = choose_base(cloud.federation.models, {"task": "crop", "base_version": "live"}, 1, index)
    assert (given, remark.partition(",")[0]) == ({"task": "crop"}, "It has started anew")


def test_its_published_figure_does_not_speak_against_a_later_version(cloud):
    cloud.import_data("first.csv", 0)
    cloud.import_model("trial")
    live = find_model(cloud.federation, "crop", 1)
    lineage = live.lineage.model_copy(update={"dataset_id": read_index(cloud.federation.data, "crop").dataset_id})
    worse = {name: 10 * value for name, value in live.metrics.items()}
    later = live.model_copy(update={"version": 2, "lineage": lineage, "metrics": worse})
    comparison = compare_on_same_data(cloud.federation, later, live, cloud.notes.append)
    assert (comparison.is_worse, comparison.other_value) == (False, None)
    assert "cannot be compared with version 1, because version 1 has trained on" in comparison.summary


def test_on_more_data_it_is_measured_on_the_new_rows(cloud):
    cloud.import_data("all.csv", 0)
    cloud.import_model("trial")
    new, examples = cloud.count_tests()
    assert new / examples == pytest.approx((900 + 600 / 6) / 1500, abs=0.1)


@pytest.mark.parametrize(("file", "seed"), [("first.csv", 0), ("first.csv", 1), ("all.csv", 0)])
def test_data_that_follow_a_simulation_keep_its_sides(cloud, file, seed):
    cloud.import_model("trial")
    cloud.import_data(file, seed)
    new, examples = cloud.count_tests()
    assert new == examples > 80


@pytest.mark.parametrize("has_hashes", [True, False])
def test_with_the_same_seed_it_keeps_the_data_and_its_figures(cloud, has_hashes):
    if not has_hashes:
        HASHES.unlink()
    cloud.import_data("first.csv", 1)
    index = read_index(cloud.federation.data, "crop")
    cloud.import_model("trial")
    assert read_index(cloud.federation.data, "crop") == index
    assert cloud.count_tests() == (index.test_examples,) * 2


def test_a_simulation_moves_no_example_of_the_tasks_own_versions(cloud):
    cloud.import_data("first.csv", 0)
    first = read_index(cloud.federation.data, "crop")
    lineage = {"dataset_id": first.dataset_id}
    own = Manifest(task="crop", version=9, created_at="2020", files=(), metrics={}, lineage=lineage)
    write_record(cloud.federation.models, keys.model_file("crop", 9, keys.MANIFEST_FILE), own)
    cloud.import_model("trial")
    cloud.import_data("all.csv", 0)
    assert find_known_tests(read_index(cloud.federation.data, "crop"), [own], cloud.federation.models.get) == 0
    new, examples = cloud.count_tests()
    assert examples > new > 50


def test_an_erasure_removes_a_clients_hashes(cloud):
    cloud.import_data("fresh.csv", 0)
    cloud.import_model("trial")
    data = cloud.federation.data
    client = read_index(data, "crop").clients[0].client
    assert any(f"/sides/{client}." in key for key in data.keys(""))
    erase_client(cloud.federation, "crop", client)
    assert not any(client in key for key in data.keys(""))


def test_without_its_own_hashes_it_is_not_comparable(cloud):
    Path("other-examples.hashes").replace(HASHES)
    cloud.import_data("fresh.csv", 0)
    cloud.import_model("trial")
    assert "does not show what the model has trained on" in cloud.notes[-1]
    with pytest.raises(NotComparable, match="nothing shows"):
        cloud.count_tests()
    assert UNCHECKED in edgetrain.evaluate("trial", "fresh.csv").verdict.summary
    HASHES.write_bytes(b"damaged")
    with pytest.raises(DataInvalid, match="is damaged"):
        cloud.import_model("trial")


def test_on_files_only_the_rows_count_that_are_new_to_both_versions(cloud):
    held_out = [edgetrain.evaluate(folder, "first.csv").examples for folder in ("trial", "other")]
    assert held_out == pytest.approx([100, 100], abs=25)
    for folder in ("trial", "other"):
        cloud.import_model(folder, task="renamed")
    both = evaluate_versions(cloud.session, "renamed", [1, 2], "all.csv", {})
    assert 900 < both.examples == both.other.examples < 900 + min(held_out) / 2
    assert f"Only new examples count: {both.examples} of 1,500" in both.verdict.summary
    fresh = evaluate_versions(cloud.session, "renamed", 1, "fresh.csv", {})
    assert (fresh.examples, "trained on" in fresh.verdict.summary) == (900, False)
    with pytest.raises(UsageError, match="no figure can be stated"):
        evaluate_versions(cloud.session, "renamed", [1, 2], "first.csv", {})
