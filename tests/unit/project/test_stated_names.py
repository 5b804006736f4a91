"""The options and metrics that the guides name are those of the product."""

import re

from edgetrain.models.runtime.metrics.class_metrics import CLASS_METRICS
from tests.helpers.project import ROOT

DOCS = ROOT / "docs"
OPTION = r"--[a-z][a-z-]+"
#: Options of pip, the CDK, Flower, the benchmarks and the tests on AWS.
FOREIGN_OPTIONS = {
    *("--no-deps", "--force-reinstall", "--exclusively", "--require-approval"),
    *("--run-config", "--write", "--tear-down"),
}


def test_an_option_that_is_named_without_its_command_exists():
    known = {*re.findall(OPTION, (DOCS / "reference" / "commands.md").read_text()), *FOREIGN_OPTIONS}
    pages = [page for page in DOCS.rglob("*.md") if page.parent.name != "adr"]
    named = {(page.name, option) for page in pages for option in re.findall(f"`({OPTION})", page.read_text())}
    assert len(named) > 200
    assert {(page, option) for page, option in named if option not in known} == set()


def test_the_page_of_tasks_names_each_metric_of_classes():
    named = set(re.findall(r"`(\w+)`", (DOCS / "tasks.md").read_text()))
    described = [metric for name, metric in CLASS_METRICS.items() if name in named]
    assert [name for name, metric in CLASS_METRICS.items() if metric not in described] == []
