"""A private version is measured on the clients' examples only by force, and then has no epsilon."""

import numpy as np
import pytest

from edgetrain.cloud.registry import describe_model, find_model
from edgetrain.contracts import DataIndex, Lineage, Manifest, TaskOrigin
from edgetrain.errors import InvalidRunInput
from edgetrain.federated.privacy.audience import describe_api_audience
from edgetrain.federated.privacy.measurements import explain_uncovered
from edgetrain.server.comparison.on_test_set import measure_live
from edgetrain.server.state.current_task import read_index
from edgetrain.server.state.lapses import apply_lapse
from edgetrain.server.state.run_history import read_run_record
from edgetrain.simulation.federation import wrap_as_federation
from tests.helpers.fakes.programs import SPEC
from tests.helpers.fakes.schedules import DEVICES, Scheduled
from tests.helpers.rounds.federation import Federation, put_data, put_program
from tests.helpers.rounds.privacy import published, with_origin

MEASURE = {"rounds": 0, "base_version": 1}
PRIVACY = {"noise_multiplier": 2, "clip_norm": 1}


def with_private_version(*, has_public_test: bool = False) -> Federation:
    world = Federation()
    put_data(world.stores, 10, {"kind": "csv"} | ({"test_sha256": "0" * 64} if has_public_test else {}))
    put_program(world.stores)
    with_origin(world, TaskOrigin(kind="public"))
    published(world, "private", privacy=PRIVACY)
    return world


def describe(world: Federation):
    deployed = wrap_as_federation(world.stores)
    return describe_model(deployed, find_model(deployed, "toy", 1))


@pytest.mark.parametrize(
    ("entry", "source", "refused"),
    [
        ("run_id", {}, []),
        ("privacy", {}, ["imported", "noisy", "clients"]),
        ("privacy", {"split": "own"}, ["noisy", "clients"]),
        ("example_uses", {}, ["clients"]),
    ],
)
def test_what_an_epsilon_does_not_cover(entry, source, refused):
    version = Manifest.model_construct(version=1, lineage=Lineage.model_construct(**{entry: {}}))
    index = DataIndex.model_construct(source=source)
    assert [kind for kind in ("imported", "noisy", "clients") if explain_uncovered(version, kind, index)] == refused


def test_it_takes_force_and_then_neither_the_version_nor_its_descendants_have_an_epsilon():
    world = with_private_version()
    with pytest.raises(InvalidRunInput, match=r"version 1 is private.*--force"):
        world.start("refused", **MEASURE)
    assert "epsilon" in describe(world).lineage

    world.start("forced", **MEASURE, force=True)
    shown = describe(world)
    assert shown.lineage.keys().isdisjoint({"epsilon", "cohort_epsilon"})
    assert ["run forced" in one.why for one in shown.privacy if one.state == "broken"] == [True]
    manifest = find_model(wrap_as_federation(world.stores), "toy", 1)
    assert "It has no epsilon" in describe_api_audience(apply_lapse(manifest, world.stores.models.get))
    world.start("later", base_version=1, privacy=PRIVACY)
    assert "run forced" in read_run_record(world.stores.runs, "later").origins.unprotected


def test_needless_force_costs_nothing_and_a_training_refuses_it():
    world = with_private_version(has_public_test=True)
    world.start("forced", **MEASURE, force=True)
    assert "epsilon" in describe(world).lineage
    with pytest.raises(InvalidRunInput, match=r"^force: expected none"):
        world.start("training", force=True)


def test_neither_a_run_nor_a_schedule_begins_what_would_measure_a_private_live_version():
    cloud = Scheduled()
    cloud.data.delete([*cloud.data.versions("datasets/")])
    cloud.serve(version := cloud.publish(epsilon=1).version)
    with pytest.raises(InvalidRunInput, match=rf"^promote: .*version {version} is private.*models promote toy"):
        Federation(cloud.stores).start("plain", clients_per_round=None, promote=True, **DEVICES)
    cloud.set(DEVICES)
    attempt = cloud.tick()
    assert (attempt.outcome, "is private" in attempt.why, cloud.executions.known) == ("needs_person", True, {})


def test_no_comparison_in_the_cloud_measures_a_private_live_version(tmp_path):
    world = with_private_version()
    live = find_model(wrap_as_federation(world.stores), "toy", 1)
    index = read_index(world.stores.data, "toy")
    result = measure_live(
        world.stores.models, live, tmp_path, SPEC, np.zeros((1, 3)), {SPEC.y[0].name: np.zeros(1)}, index
    )
    assert (result.metrics, "version 1 is private" in result.obstacle) == ({}, True)
