"""The null test at sites and devices. A coin decides each source's label, so no figure may be better than chance."""

import pytest

import edgetrain
from benchmarks.null.kinds import KINDS
from tests.helpers.matrix.owners import enrol_devices
from tests.helpers.null.cells import check_chance, check_remembered, list_cells
from tests.helpers.null.entrances import Entrances


@pytest.fixture(scope="module")
def operator_and_devices(cloud, tmp_path_factory):
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("EDGETRAIN_DATA_DIR", str(cloud.data_dir))
        operator = edgetrain.connect(progress=False)
        with enrol_devices(operator, tmp_path_factory.mktemp("null")) as devices:
            yield operator, devices


@pytest.fixture
def measure(operator_and_devices, tmp_path, monkeypatch):
    def run(kind, entrance, sources=None):
        name = "-".join(filter(None, (kind, entrance, sources)))
        return Entrances(KINDS[kind], name, sources, *operator_and_devices).measure(entrance)

    monkeypatch.chdir(tmp_path)
    return run


@pytest.mark.parametrize(("kind", "entrance"), list_cells("site", "device"))
def test_what_owners_report_allows_chance(measure, kind, entrance):
    check_chance(KINDS[kind], measure(kind, entrance))


@pytest.mark.parametrize("entrance", ["site", "device"])
def test_without_sources_the_model_is_far_above_chance(measure, entrance):
    check_remembered(KINDS["named-id"], measure("named-id", entrance, "none"))
