"""The null test without a cloud. A coin decides each source's label, so no figure may be better than chance."""

import pytest

from benchmarks.null.kinds import KINDS
from tests.helpers.fakes.workers import without_workers
from tests.helpers.null.cells import check_chance, check_remembered, counts_examples, list_cells
from tests.helpers.null.entrances import Entrances

__all__ = ["without_workers"]  # a fixture
#: Without sources, these are still tested on later windows or on other files.
ALWAYS_APART = ("logs", "sounds")


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize(
    ("kind", "entrance"), list_cells("python", "command", "best", "personal", "import", "evaluate")
)
def test_a_figure_allows_chance(kind, entrance):
    check_chance(KINDS[kind], Entrances(KINDS[kind]).measure(entrance))


@pytest.mark.tensorflow
@pytest.mark.parametrize(("kind", "entrance"), list_cells("central"))
def test_a_central_training_allows_chance(kind, entrance):
    check_chance(KINDS[kind], Entrances(KINDS[kind]).measure(entrance))


@pytest.mark.parametrize(
    ("kind", "entrance"),
    [
        *((kind, "python") for kind in KINDS if kind not in ALWAYS_APART),
        ("named-id", "command"),
        ("numbers", "command"),
        ("named-id", "import"),
        pytest.param("named-id", "central", marks=pytest.mark.tensorflow),
    ],
)
def test_without_sources_the_model_is_far_above_chance(kind, entrance):
    check_remembered(KINDS[kind], Entrances(KINDS[kind], sources="none").measure(entrance))


@pytest.mark.parametrize("kind", ALWAYS_APART)
def test_without_sources_the_interval_is_too_narrow(kind):
    figure = Entrances(KINDS[kind], sources="none").by_python()

    assert counts_examples(figure), figure
