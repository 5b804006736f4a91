"""An owner lists and withdraws approvals, and approves only what it has seen."""

from pathlib import Path

import numpy as np
import pytest

from edgetrain.clients.shared import layout
from edgetrain.clients.shared.audit import AuditLog
from edgetrain.contracts import AuditedWork, AuditRecord, SiteStep, StoredFile, TaskSpec
from edgetrain.contracts.learners import Trees
from edgetrain.errors import SiteInvalid
from edgetrain.federated.learners.registry import add_learner
from edgetrain.operating.sites.need_words import describe_approval
from edgetrain.owners.site.homes import STATE_FOLDER
from edgetrain.owners.site.pinning import follow_policy
from edgetrain.sdk.sites.owner import Site, open_site
from edgetrain.storage.folder import DurableFolder
from tests.helpers.fakes.programs import SPEC
from tests.helpers.rounds.federation import RUN
from tests.helpers.sites.operator import Operator, examples_of

NAMED = "0" * 64
FIRST = "a" * 64
SECOND = "b" * 64
TREES = add_learner(SPEC, Trees())


@pytest.fixture
def policy(tmp_path: Path) -> Path:
    (tmp_path / "data").mkdir()
    np.savez(tmp_path / "data" / "patients.npz", **dict(zip("xy", examples_of("north", 150), strict=True)))
    (file := tmp_path / "site.toml").write_text(f'[tasks.toy]\ndata = "data"\nprograms = ["{NAMED}"]\n')
    return file


def site_of(policy: Path) -> Site:
    """Open the site anew, as each command does."""
    return open_site(policy, progress=False)


def offer(policy: Path, program: str, described: TaskSpec = SPEC) -> None:
    """Record work with a program, as the courier does."""
    store = DurableFolder(policy.parent / STATE_FOLDER / "device")
    store.put(key := layout.copied("day", program), described.model_dump_json().encode())
    spec = StoredFile(key=key, sha256=program, size=1)
    about = AuditedWork(attempt="a", work="train", task="toy", run_id="run", round=1, program=program, spec=spec)
    AuditLog(store).append(AuditRecord(event="refused", policy=NAMED, about=about))


def listed(policy: Path) -> list[tuple[str, str]]:
    return [(one.program, one.by) for one in site_of(policy).approvals().approvals]


@pytest.mark.parametrize("look", [Site.check, Site.log])
def test_a_program_that_arrives_after_the_owner_has_looked_is_not_approved(policy: Path, look) -> None:
    offer(policy, FIRST)
    assert FIRST in look(site_of(policy)).model_dump_json()
    offer(policy, SECOND)
    with pytest.raises(SiteInvalid, match=f"program {SECOND} has arrived since .* showed you {FIRST}"):
        site_of(policy).approve()
    assert listed(policy) == [(NAMED, "policy")]
    assert site_of(policy).approve(FIRST) == FIRST
    look(site_of(policy))
    assert site_of(policy).approve() == SECOND


def test_without_a_look_only_the_one_program_that_waits_is_approved(policy: Path) -> None:
    offer(policy, NAMED)
    offer(policy, FIRST)
    assert site_of(policy).approve() == FIRST
    offer(policy, SECOND)
    offer(policy, "c" * 64)
    with pytest.raises(SiteInvalid, match="is the last of 2 that were offered"):
        site_of(policy).approve()


def test_the_check_describes_the_program_that_was_last_offered_or_approved(policy: Path, monkeypatch) -> None:
    def checked() -> tuple[str, bool]:
        (task,) = site_of(policy).check().tasks
        return task.program, any("sums" in note for note in task.notes)

    offer(policy, NAMED)
    assert checked() == (NAMED, False)
    with monkeypatch.context() as online:
        online.setattr(Site, "_fetch_spec", lambda *_: TREES)
        site_of(policy).approve(FIRST)
    assert checked() == (FIRST, True)
    assert site_of(policy).approve() == FIRST
    site_of(policy).withdraw(FIRST)
    assert checked() == (NAMED, False)
    site_of(policy).approve(FIRST)
    offer(policy, SECOND)
    assert checked() == (SECOND, False)


def test_the_check_describes_a_program_that_the_owner_has_written_into_the_policy(policy: Path, monkeypatch) -> None:
    offer(policy, NAMED)
    policy.write_text(policy.read_text().replace(NAMED, FIRST))
    assert site_of(policy).check().tasks[0].program == NAMED
    monkeypatch.setattr(Site, "_fetch_spec", lambda *_: TREES)
    assert site_of(policy).check().tasks[0].program == FIRST


def test_an_approval_is_listed_until_it_is_withdrawn_and_both_are_logged(policy: Path) -> None:
    site = site_of(policy)
    site.approve(FIRST)
    site.approve(SECOND)
    site.withdraw(FIRST.upper())
    assert listed(policy) == [(NAMED, "policy"), (SECOND, "approve")]
    assert (
        site.log().entries[-1].record.reason == f"the owner has withdrawn the approval of program {FIRST} for task toy"
    )


@pytest.mark.parametrize(
    ("program", "task", "sentence"),
    [
        (SECOND, None, r"is not approved: `edgetrain site approvals`"),
        (FIRST, "other", "is not approved for task 'other'"),
        ("../paused", None, "expected its hash of 64 hex digits"),
        (NAMED, None, r"itself allows .* delete it from programs in \[tasks.toy\]"),
    ],
)
def test_what_cannot_be_withdrawn_is_refused(policy: Path, program: str, task: str | None, sentence: str) -> None:
    site_of(policy).approve(FIRST)
    with pytest.raises(SiteInvalid, match=sentence):
        site_of(policy).withdraw(program, task=task)
    assert listed(policy) == [(NAMED, "policy"), (FIRST, "approve")]


@pytest.mark.parametrize("before", ["ask", "work", "send"])
def test_a_withdrawal_holds_at_once_also_for_warm_functions(operator: Operator, before: str) -> None:
    north = operator.sites["north"]
    approval = layout.approval("toy", operator.program)
    north.allow(programs=[])
    north.store.put(approval, b"")
    operator.begin()
    operator.play()
    operator.open(2)
    reads = north.reads

    def reach(step: str) -> None:
        if step == before:
            north.store.delete(list(north.store.versions(approval)))

    reach("ask")
    if (attempt := north.courier.ask(north.policy, RUN).attempt) is not None:
        reach("work")
        north.worker.work(north.policy, attempt)
        reach("send")
        north.courier.send(north.policy, attempt)
    assert operator.outcome("north").result.refusal == "program"
    assert (len(north.records("sent")), north.reads > reads) == (1, before == "send")


def test_an_approval_names_all_needs_and_adds_only_what_the_owner_agrees_to(policy: Path, capsys) -> None:
    offer(policy, FIRST, TREES)
    written = policy.read_text()
    site = open_site(policy)
    running = follow_policy(site.policy, policy, print)
    site.approve()
    said = capsys.readouterr().err
    assert ('add "sums"' in said, 'needs "metrics"' in said, policy.read_text()) == (True, True, written)
    site.approve(confirm=lambda share: share == "sums")
    assert policy.read_text() == written + 'shares = ["sums"]\n'
    assert running().tasks["toy"].shares == ("sums",)
    policy.write_text(policy.read_text() + "min_group = 50\n")
    site.approve(share="metrics")
    assert site.policy.tasks["toy"].shares == ("sums", "metrics")
    assert running().tasks["toy"].shares == ("sums",), "metrics were agreed to only with the larger groups"


def test_an_unknown_share_approves_nothing(policy: Path) -> None:
    with pytest.raises(SiteInvalid, match=r"is unchanged.*'summs'"):
        site_of(policy).approve(FIRST, share="summs")
    assert listed(policy) == [(NAMED, "policy")]


def test_no_share_is_proposed_that_a_budget_does_not_cover(policy: Path, capsys) -> None:
    policy.write_text("max_example_epsilon = 8\n" + policy.read_text())
    offer(policy, FIRST, TREES)
    open_site(policy).approve(confirm=pytest.fail)
    assert "max_example_epsilon cannot cover" in capsys.readouterr().err


def test_both_sides_learn_of_a_program_before_any_run(operator: Operator) -> None:
    north = operator.sites["north"]
    for program, spec in ((operator.program, SPEC), (FIRST, None)):
        assert north.courier.serve(SiteStep(step="program", policy=north.policy, program=("toy", program))).spec == spec
    assert ["--share sums" in describe_approval("toy", FIRST, spec)[0] for spec in (SPEC, TREES)] == [False, True]


@pytest.mark.parametrize("steps", [1, 2])
def test_an_approval_says_if_the_tasks_rounds_have_too_few_steps(policy: Path, capsys, steps: int) -> None:
    policy.write_text(policy.read_text() + "min_steps = 2\n")
    offer(policy, FIRST, SPEC.model_copy(update={"client": SPEC.client.model_copy(update={"steps": steps})}))
    open_site(policy).approve()
    assert ("or set min_steps = 1" in capsys.readouterr().err) == (steps == 1)
