"""The statements beside the table of docs/site_policy.md, each by trying."""

import re
import time
from functools import partial

import numpy as np
import pytest

from edgetrain import keys
from edgetrain.clients.shared import layout
from edgetrain.contracts import ReportedRound, TallyQuestion
from edgetrain.datasets.tables.descriptions import describe
from edgetrain.errors import SiteInvalid, WorkRefused
from edgetrain.federated.sums.tallies import sum_tallies
from edgetrain.models.runtime.metrics import tallies, tally_layout
from edgetrain.models.runtime.metrics.score_histograms import histogram_size
from edgetrain.operating.sites.asking import Questions
from edgetrain.server.rounds.participants import site_rounds
from edgetrain.server.state.fleet.site_work import outcomes_of, tallies_in
from edgetrain.server.state.run_history import read_run_record
from edgetrain.storage.base import read_record
from tests.helpers.fakes.programs import SPEC
from tests.helpers.project import ROOT
from tests.helpers.rounds.federation import RUN
from tests.helpers.sites.budgets import DP_SGD, again, spent
from tests.helpers.sites.descriptions import tally_of
from tests.helpers.sites.operator import Operator, examples_of
from tests.helpers.sites.peers import pin_all

#: Statement -> its test.
TESTS = {
    "One kind of metrics": "test_beside_noisy_sites_an_exact_one_sends_only_two_counts",
    "What only you have": "test_the_sum_has_a_sites_own_counts_for_a_class_that_only_it_has",
    "No empty partner": "test_a_site_with_too_few_rows_sends_no_counts",
    "Today's policy and data": "test_a_paused_result_leaves_only_if_its_files_are_unchanged",
    "Declared size": "test_only_the_declared_size_leaves",
    "Downloads": "test_a_version_of_sites_or_devices_is_closed_until_it_is_opened",
}


def test_each_statement_has_a_test():
    assert re.findall(r"(?m)^\| \*([^*]+)\* \|", (ROOT / "docs/site_policy.md").read_text()) == [*TESTS]
    sources = "".join(
        (ROOT / "tests/unit" / name).read_text()
        for name in ("clients/site/test_statements.py", "server/api/test_downloads.py")
    )
    assert [name for name in TESTS.values() if f"def {name}(" not in sources] == []


def sum_last_tallies(operator: Operator):
    """Return the sum of the last evaluation, as the operator can read it."""
    terms = site_rounds.build_site_terms(read_run_record(operator.stores.runs, RUN), 1, "evaluate")
    return sum_tallies(
        tallies_in(outcomes_of(operator.rows, terms)),
        tallies.tally_size(SPEC),
        terms,
        operator.stores.keeper,
        supplement_size=tallies.supplement_size(SPEC),
        histogram_size=histogram_size(SPEC),
    )


def mix_sites(operator: Operator, masks: str) -> None:
    for name, site in operator.sites.items():
        budget, shares = ({}, ["metrics"]) if name == "west" else ({"max_example_epsilon": 8}, ["noisy_metrics"])
        site.allow(budget, shares=shares, mask_keeper=operator.stores.keeper.key(), min_sites=2)
        site.run()
    if masks == "peers":
        pin_all(operator)
    operator.begin(rounds=1)
    operator.play()


@pytest.mark.parametrize("masks", ["keeper", "peers"])
def test_beside_noisy_sites_an_exact_one_sends_only_two_counts(operator: Operator, masks):
    mix_sites(operator, masks)
    operator.collect(1)
    summed = sum_last_tallies(operator)
    others = tallies.with_sum(SPEC, summed.total, "accuracy", 0)
    assert (
        len(summed.clients),
        others[tally_layout.HEAD :].any(),
        others[tally_layout.ROWS] % tallies.MAX_EXAMPLES,
    ) == (
        3,
        False,
        0,
    )
    assert read_record(operator.stores.runs, keys.reported_round(RUN, 1), ReportedRound).metrics.keys() == {"accuracy"}


@pytest.mark.parametrize("masks", ["keeper", "peers"])
def test_an_operator_that_asks_for_exact_tallies_gets_no_sum_with_noisy_sites(operator: Operator, masks, monkeypatch):
    monkeypatch.setattr("edgetrain.server.rounds.participants.measuring.mark_noisy_tally", str)
    mix_sites(operator, masks)
    operator.collect(1)
    summed = sum_last_tallies(operator)
    assert (summed.total, summed.clients) == (None, ("west",))


def test_the_sum_has_a_sites_own_counts_for_a_class_that_only_it_has(operator: Operator, tmp_path):
    question = TallyQuestion.model_validate({"columns": [{"name": "ill", "words": ["yes", "rare"]}]})
    own = []
    for name, words in {"north": ["yes"] * 20 + ["rare"] * 12, "south": ["yes"] * 30}.items():
        (folder := tmp_path / f"{name}-table").mkdir()
        (folder / "rows.csv").write_text(
            "age,ill\n" + "".join(f"{40 + at % 3},{word}\n" for at, word in enumerate(words))
        )
        own.append(tally_of(folder, operator.sites[name].policy.tasks["toy"].read, question, 10))
    assert sum(own)[-2:].tolist() == [50, 12]


def test_a_site_with_too_few_rows_sends_no_counts(operator: Operator, tmp_path):
    (folder := tmp_path / "table").mkdir()
    (folder / "rows.csv").write_text("age,ill\n40,yes\n41,no\n")
    with pytest.raises(WorkRefused, match="2 rows, and min_group is 10"):
        tally_of(folder, operator.sites["north"].policy.tasks["toy"].read, TallyQuestion(columns=()), 10)


def test_a_description_leaves_out_a_site_with_too_few_rows(operator: Operator):
    for name, rows in {"north": 40, "south": 30, "west": 3}.items():
        operator.sites[name].allow(shares=["statistics"])
        (operator.sites[name].folder / "patients.npz").unlink()
        (operator.sites[name].folder / "rows.csv").write_text(
            "age,ill\n" + "".join(f"{40 + row}.5,{row % 2}\n" for row in range(rows))
        )

    def let_work() -> None:
        for site in operator.sites.values():
            site.run(None)

    operator.now = time.time()
    asked = Questions(
        operator.rows, operator.wake, operator.stores.keeper, "toy", [*operator.sites], seconds=600, pause=let_work
    )
    described = describe(asked.columns, asked.tally, [*operator.sites])
    assert (described.rows, described.notes) == (70, ("Left out, with fewer rows than their min_group: west",))


@pytest.mark.parametrize(
    ("has_keeper", "sites", "cause"), [(False, ["north", "south"], "no mask keeper"), (True, ["north"], "masks need 2")]
)
def test_a_description_that_cannot_be_masked_needs_an_explicit_decline(operator: Operator, has_keeper, sites, cause):
    keeper = operator.stores.keeper if has_keeper else None
    ask = partial(Questions, operator.rows, operator.wake, keeper, "toy", sites, seconds=600, pause=pytest.fail)
    with pytest.raises(SiteInvalid, match=f"sums cannot be masked, because {cause}.*--no-secure-aggregation"):
        ask()
    assert ask(is_masked=False).visibility == "without masks"


@pytest.mark.parametrize("deletes", [False, True])
def test_a_paused_result_leaves_only_if_its_files_are_unchanged(operator: Operator, deletes):
    north = operator.sites["north"]
    x, y = examples_of("south", 100)
    north.allow({"max_example_epsilon": 8}, shares=[], read={"test_share": 0})
    np.savez(wrong := north.folder / "no_consent.npz", x=x, y=y)
    operator.begin(sites=["north"], **DP_SGD)
    operator.open()
    attempt = north.courier.ask(north.policy, RUN).attempt
    north.worker.work(north.policy, attempt)
    north.store.put(layout.PAUSED, b"")
    north.courier.send(north.policy, attempt)
    if deletes:
        wrong.unlink()
    north.store.delete([*north.store.versions(layout.PAUSED)])
    assert again(north) is None
    assert [one.output.update.examples for one in north.records("sent")] == [150 if deletes else 250]
    assert spent(north)[1] == north.program.calls == 1 + deletes


def test_work_whose_file_is_deleted_meanwhile_is_refused(operator: Operator):
    north = operator.sites["north"]
    x, y = examples_of("south", 100)
    np.savez(wrong := north.folder / "no_consent.npz", x=x, y=y)
    north.program.fault = lambda *_: wrong.unlink(missing_ok=True)
    operator.begin()
    operator.open()
    north.run()
    assert (operator.outcome("north").result.refusal, north.records("sent")) == ("data", [])


@pytest.mark.parametrize("rows", [20, 149, 150])
def test_only_the_declared_size_leaves(operator: Operator, rows):
    north = operator.sites["north"]
    x, y = examples_of("north", rows)
    north.allow({"max_example_epsilon": 8}, shares=[], declared_examples=200)
    np.savez(north.folder / "patients.npz", x=x, y=y)
    operator.begin(sites=["north"], **DP_SGD)
    operator.open()
    north.run()
    assert north.records("sent")[0].output.update.examples == 200
