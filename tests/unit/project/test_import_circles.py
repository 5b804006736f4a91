"""No module imports itself through others, and no package imports a higher one, not even for type checkers."""

from configparser import ConfigParser
from graphlib import CycleError, TopologicalSorter

import grimp

from tests.helpers.project import OURS, ROOT


def circle_in(graph: grimp.ImportGraph) -> list[str]:
    """Return the modules of one circle, or none."""
    try:
        TopologicalSorter({name: graph.find_modules_directly_imported_by(name) for name in graph.modules}).prepare()
    except CycleError as error:
        return list(reversed(error.args[1]))
    return []


def test_there_is_no_import_circle() -> None:
    graph = grimp.build_graph(*OURS, exclude_type_checking_imports=True, cache_dir=None)
    assert circle_in(graph) == []
    graph.add_import(importer="localcloud.running", imported="localcloud.process")
    assert "localcloud.running" in circle_in(graph)


def test_there_is_no_circle_for_type_checkers_either() -> None:
    """Imports under `TYPE_CHECKING` load nothing, but in a circle of them no module can be understood first."""
    graph = grimp.build_graph("edgetrain", cache_dir=None)
    for public in graph.find_modules_directly_imported_by("edgetrain"):
        graph.remove_import(importer="edgetrain", imported=public)
    assert circle_in(graph) == []
    graph.add_import(importer="edgetrain.datasets.from_options", imported="edgetrain.datasets.options")
    assert "edgetrain.datasets.options" in circle_in(graph)


def test_the_layers_hold_for_type_checkers_too() -> None:
    """`make lint` leaves these imports out, because most of its rules are about what a process loads."""
    rules = ConfigParser()
    rules.read(ROOT / ".importlinter")
    layers = [set(line.split(" | ")) for line in rules["importlinter:contract:layers"]["layers"].strip().splitlines()]
    graph = grimp.build_graph("edgetrain", cache_dir=None)
    for public in graph.find_modules_directly_imported_by("edgetrain"):
        graph.remove_import(importer="edgetrain", imported=public)
    assert graph.find_illegal_dependencies_for_layers(layers, {"edgetrain"}) == set()
    for forbidden in rules["importlinter:contract:server"]["forbidden_modules"].split():
        assert not graph.chain_exists("edgetrain.server", forbidden, as_packages=True)
    graph.add_import(importer="edgetrain.inputs.base", imported="edgetrain.datasets.kinds")
    assert graph.find_illegal_dependencies_for_layers(layers, {"edgetrain"})
