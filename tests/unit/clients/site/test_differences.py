"""Sites refuse a description whose difference from an earlier one would show a few people."""

import time
import tomllib

import numpy as np
import pandas as pd
import pytest

from edgetrain.cli.display.site_log import show_entry
from edgetrain.clients.shared import layout
from edgetrain.clients.site.policy_file import write_further_tasks
from edgetrain.contracts import Invitation, InvitedTask, Masks, SiteData, TallyQuestion
from edgetrain.datasets.tables.described_options import FollowUp
from edgetrain.datasets.tables.descriptions import describe
from edgetrain.errors import SitesFailed
from edgetrain.inputs.tables.events import EventColumn
from edgetrain.operating.sites.asking import Questions
from edgetrain.owners.site.log import read_log
from tests.helpers.sites.descriptions import by_name
from tests.helpers.sites.operator import SITES, Operator
from tests.helpers.sites.peers import pin_all

POOLED = TallyQuestion.model_validate({"columns": [{"name": "bleeding", "words": ["1"]}], "is_pooled": True})


def patients(seed, rows=200):
    rng = np.random.default_rng(seed)
    return pd.DataFrame(
        {
            "arm": np.resize(["drug", "placebo"], rows),
            "sex": rng.choice(["f", "m"], rows),
            "weight": rng.normal(70, 9, rows).round(2),
            "bleeding": (np.arange(rows) % 50 == 49).astype(int),
            "days": rng.integers(1, 2000, rows),
            "death": rng.integers(2, size=rows),
        }
    )


class Study:
    """Three sites with tables. Each question finds their functions cold, so only their stores remember anything."""

    def __init__(self, operator: Operator) -> None:
        self.operator = operator
        operator.now = time.time()
        self.frames = {}
        for seed, (name, site) in enumerate(operator.sites.items()):
            site.allow(shares=["statistics"], mask_keeper=operator.stores.keeper.key(), min_pooled_sites=3)
            (site.folder / "patients.npz").unlink()
            self.write(name, patients(seed))

    def write(self, name, frame):
        self.frames[name] = frame
        frame.to_csv(self.operator.sites[name].folder / "rows.csv", index=False)

    def change(self, make):
        for name, frame in self.frames.items():
            self.write(name, make(frame))

    def add(self, rows):
        self.write("north", pd.concat([self.frames["north"], rows], ignore_index=True))

    def questions(self, *names):
        operator = self.operator

        def let_work():
            for site in operator.sites.values():
                site.restart()
                site.run(None)

        keeper = operator.stores.keeper
        return Questions(operator.rows, operator.wake, keeper, "toy", names or [*SITES], seconds=600, pause=let_work)

    def describe(self, *names, **asked):
        questions = self.questions(*names)
        return describe(questions.columns, questions.tally, names or [*SITES], **asked)

    def log(self):
        north = self.operator.sites["north"]
        return read_log(north.store, north.policy, None).entries


@pytest.fixture
def study(operator: Operator) -> Study:
    return Study(operator)


# --- what goes into a masked sum


@pytest.mark.parametrize("has_peers", [False, True])
def test_three_sites_pool_and_may_be_asked_again(study: Study, has_peers, capsys):
    if has_peers:
        pin_all(study.operator)
    asked = {"by": "arm", "follow_up": FollowUp("days", EventColumn("death"), 180)}
    first = study.describe(**asked)
    assert (first.is_pooled, by_name(first)["bleeding"].words) == (True, {"0": 588, "1": 12})
    assert study.describe(by="sex").by == "sex"
    files = [*study.operator.sites["north"].store.keys(layout.DESCRIPTIONS)]
    study.change(lambda frame: frame.sample(frac=1, random_state=0))
    assert study.describe(**asked) == first
    assert [*study.operator.sites["north"].store.keys(layout.DESCRIPTIONS)] == files
    show_entry(study.log()[-1])
    assert "masked tally, events of 'death' over 'days' in intervals of 45, by 'arm', with small counts" in " ".join(
        capsys.readouterr().out.split()
    )


@pytest.mark.parametrize("setting", [{"min_pooled_sites": None}, {"min_pooled_sites": 4}, {"mask_keeper": None}])
def test_one_stricter_policy_keeps_the_small_counts_of_all_hidden(study: Study, setting):
    study.operator.sites["south"].allow(**setting)
    with pytest.raises(SitesFailed, match=r"answered: south \(cohort"):
        study.questions().tally(POOLED)
    description = study.describe()
    assert (description.is_pooled, by_name(description)["bleeding"].hidden.others) == (False, (0, 27))


def test_two_sites_do_not_pool(study: Study):
    assert not study.describe("north", "south").is_pooled
    with pytest.raises(SitesFailed, match=r"north, south \(cohort"):
        study.questions("north", "south").tally(POOLED)


def test_small_counts_need_masks_that_are_bound_to_the_question(study: Study, monkeypatch):
    monkeypatch.setattr(
        "edgetrain.operating.sites.asking.Masks", lambda **fields: Masks(**fields | {"nonce": "0" * 32})
    )
    with pytest.raises(SitesFailed, match=r"north, south, west \(masks"):
        study.questions().tally(POOLED)


@pytest.mark.parametrize("present", [None, 3, 5])
def test_a_further_task_pools_only_as_the_present_one_does(study: Study, present):
    north = study.operator.sites["north"]
    north.allow(min_pooled_sites=present)
    invitation = Invitation.model_construct(tasks={"risk": InvitedTask()}, mask_keeper=None, account=None)
    text = write_further_tasks(north.policy, invitation, "risk.json", {"risk": "s3://ward/risk/"}, {}, SiteData())
    assert tomllib.loads(text)["tasks"]["risk"].get("min_pooled_sites") == present


# --- other sites


def test_an_exact_total_cannot_be_followed_by_a_part_of_it(study: Study):
    study.describe()
    for ask in (Questions.columns, lambda asked: asked.tally(POOLED.model_copy(update={"is_pooled": False}))):
        with pytest.raises(SitesFailed, match=r"north, south \(subset"):
            ask(study.questions("north", "south"))
    assert "an earlier one was of north, south, west" in study.log()[-1].notes[0]


def test_a_part_cannot_be_followed_by_an_exact_total(study: Study):
    study.describe("north", "south")
    assert not study.describe().is_pooled
    with pytest.raises(SitesFailed, match=r"north, south \(subset"):
        study.questions().tally(POOLED)


def test_a_second_task_with_the_same_rows_shares_the_record(study: Study):
    study.describe()
    north = study.operator.sites["north"]
    for key in [*north.store.keys(layout.DESCRIPTIONS)]:
        north.store.put(key.replace(".toy.", ".earlier."), north.store.get(key))
        north.store.delete(list(north.store.versions(key)))
    study.add(patients(9, 1))
    with pytest.raises(SitesFailed, match=r"north \(difference"):
        study.describe()


# --- other rows


@pytest.mark.parametrize(
    "change",
    [
        lambda frame: pd.concat([frame, patients(9, 1)]),
        lambda frame: pd.concat([frame, patients(9, 9)]),
        lambda frame: frame[1:],
        lambda frame: pd.concat([frame[1:], patients(9, 1)]),
        lambda frame: frame.assign(bleeding=[1, *frame.bleeding[1:]]),
        lambda frame: pd.concat([frame.assign(weight=frame.weight * 2.2), patients(9, 1)]),
        lambda frame: pd.concat([frame, patients(9, 1)]).rename(columns={"weight": "mass"}).assign(new=1.5),
    ],
    ids=["one more", "nine more", "one less", "one replaced", "one cell", "with another unit", "with other columns"],
)
def test_a_few_changed_rows_are_refused_until_they_are_undone(study: Study, change):
    first = study.describe()
    before = study.frames["north"]
    study.write("north", change(before))
    for ask in (Questions.columns, lambda asked: asked.tally(POOLED)):
        with pytest.raises(SitesFailed, match=r"answered: north \(difference"):
            ask(study.questions())
    assert "fewer than 10 rows of the tables were added, removed or changed" in study.log()[-1].notes[0]
    study.write("north", before)
    assert study.describe() == first


def test_enough_new_rows_are_described_but_not_a_step_back(study: Study):
    study.describe()
    study.add(patients(9, 30))
    assert study.describe().rows == 630
    study.write("north", study.frames["north"][:201])
    with pytest.raises(SitesFailed, match=r"north \(difference"):
        study.describe()


@pytest.mark.parametrize("second", ["arm", "copy"])
def test_a_group_that_has_grown_by_one_is_refused(study: Study, second):
    study.change(lambda frame: frame.assign(copy=frame.arm))
    study.describe(by="arm")
    arms = ["drug"] + ["placebo"] * 29
    study.add(patients(9, 30).assign(arm=arms, copy=arms))
    assert study.describe().rows == 630
    with pytest.raises(SitesFailed, match=r"north \(difference"):
        study.describe(by=second)


def test_a_column_with_only_one_new_value_leaves_the_sums(study: Study):
    study.describe()
    study.add(patients(9, 30).assign(weight=[55.5] + [None] * 29))
    columns = by_name(study.describe())
    others = pd.concat([study.frames["south"], study.frames["west"]])
    assert (columns["weight"].mean, columns["days"].mean is None) == (None, False)
    assert columns["weight"].partial.mean == pytest.approx(others.weight.mean(), abs=1e-3)


def test_an_owner_starts_afresh_also_after_damage(study: Study):
    study.describe()
    study.add(patients(9, 1))
    north = study.operator.sites["north"]
    north.store.put(next(north.store.keys(layout.DESCRIPTIONS)), b"PK")
    with pytest.raises(SitesFailed, match=r"north \(difference"):
        study.describe()
    assert "is damaged" in study.log()[-1].notes[0]
    north.allow(description_series=2)
    assert study.describe().rows == 601


def test_a_description_that_another_process_makes_meanwhile_counts(study: Study, monkeypatch):
    study.describe()
    store = study.operator.sites["north"].store
    (key,) = store.keys(layout.DESCRIPTIONS)
    body = store.get(key)
    store.delete(list(store.versions(key)))
    study.add(patients(9, 1))
    put_once = store.put_once

    def put_both(name, *given, **options):
        if name.startswith(layout.DESCRIPTIONS):
            put_once(key, body)
        return put_once(name, *given, **options)

    monkeypatch.setattr(store, "put_once", put_both)
    with pytest.raises(SitesFailed, match=r"north \(difference"):
        study.describe()
    assert [*store.keys(layout.DESCRIPTIONS)] == [key]


# --- other groups and other times


@pytest.mark.parametrize("apart", [1, 9])
def test_two_columns_that_differ_by_a_few_people_give_groups_only_once(study: Study, apart):
    study.change(lambda frame: frame.assign(given=["placebo"] * (2 * apart) + [*frame.arm[2 * apart :]]))
    first = study.describe(by="arm")
    with pytest.raises(SitesFailed, match=r"north, south, west \(difference"):
        study.describe(by="given")
    assert "by given can be combined with the earlier ones by arm" in study.log()[-1].notes[0]
    assert study.describe(by="arm") == first


def test_three_columns_that_together_show_one_person_are_refused(study: Study):
    def add_columns(frame):
        rows = np.arange(len(frame))
        return frame.assign(asthma=rows < 40, copd=(rows >= 40) & (rows < 80), lung=rows < 81)

    study.change(add_columns)
    study.describe(by="asthma")
    study.describe(by="copd")
    with pytest.raises(SitesFailed, match=r"north, south, west \(difference"):
        study.describe(by="lung")


def test_groups_that_differ_by_one_measured_person_leave_that_column_out(study: Study):
    def add_columns(frame):
        given = ["placebo"] * 40 + [*frame.arm[40:]]
        return frame.assign(given=given, weight=frame.weight.mask((frame.index > 0) & (frame.index < 40)))

    study.change(add_columns)
    assert by_name(study.describe(by="arm").groups[0])["weight"].mean is not None
    columns = by_name(study.describe(by="given").groups[0])
    assert (columns["weight"].numbers, columns["weight"].quartiles, columns["days"].numbers) == (0, None, 240)


def test_only_the_first_grid_that_is_coarse_enough_is_counted_exactly(study: Study):
    def is_rounded(step):
        return study.describe(follow_up=FollowUp("days", EventColumn("death"), step)).survival.is_rounded

    assert [is_rounded(step) for step in (1, 365, 366, 365)] == [True, False, True, False]
