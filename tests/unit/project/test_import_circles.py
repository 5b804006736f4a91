"""No module imports itself through others. Imports inside functions count, those under `TYPE_CHECKING` do not."""

from graphlib import CycleError, TopologicalSorter

import grimp
import pytest

from tests.helpers.project import OURS


def circle_in(graph: grimp.ImportGraph) -> list[str]:
    """Return the modules of one circle, or none."""
    try:
        TopologicalSorter({name: graph.find_modules_directly_imported_by(name) for name in graph.modules}).prepare()
    except CycleError as error:
        return list(reversed(error.args[1]))
    return []


@pytest.mark.slow
def test_there_is_no_import_circle() -> None:
    graph = grimp.build_graph(*OURS, exclude_type_checking_imports=True, cache_dir=None)
    assert circle_in(graph) == []
    graph.add_import(importer="localcloud.running", imported="localcloud.process")
    assert "localcloud.running" in circle_in(graph)
