"""A site that has joined takes further tasks, and gives some up."""

import json
from pathlib import Path

import numpy as np
import pytest

from edgetrain import new_site, open_site
from edgetrain.clients.shared import layout
from edgetrain.clients.shared.audit import AuditLog
from edgetrain.clients.site.policy_file import policy_of
from edgetrain.contracts import Invitation, InvitedTask, SiteRow
from edgetrain.errors import InvalidRunInput, NameTaken, SiteInvalid
from edgetrain.operating.sites.asking import choose_sites
from edgetrain.owners.site.homes import Server
from edgetrain.server.state.fleet.enrolling import Invitations, check_invitation
from tests.helpers.fakes.devices import API
from tests.helpers.fakes.programs import SPEC
from tests.helpers.sites.operator import OPERATOR, SITES, Operator, PlayedSite
from tests.helpers.sites.servers import KEEPER, here, invitation, server

__all__ = ["here"]  # a fixture

FILE = Path("owner/site.toml")
PROGRAM = "b" * 64


def invite(operator: Operator, name: str, task: str) -> Invitation:
    account = check_invitation(operator.rows, name, SITES[name][0], [task])
    invitations = Invitations(
        devices=operator.devices,
        sites=operator.rows,
        publisher=operator.publisher,
        keeper=None,
        operator=OPERATOR,
        api=API,
    )
    return invitations.invite(name, account, {task: InvitedTask()}, operator.date())


def join_with(site: PlayedSite, *tasks: str) -> None:
    """Let the owner deploy a policy with these tasks, and join again."""
    settings = json.loads(site.policy.as_deployed())
    rules = next(iter(settings["tasks"].values()))
    site.policy = policy_of({**settings, "tasks": dict.fromkeys(tasks, rules)}, "policy")
    site.join("")


def further(**changes) -> Invitation:
    tasks = {"stroke": InvitedTask(program=PROGRAM, spec=SPEC)}
    return invitation(**{"account": None, "code": None, "tasks": tasks} | changes)


def accept(given: Invitation, **options):
    return new_site(given, "my data", FILE, progress=False, **options)


def test_a_further_task_needs_the_owner_and_keeps_the_key_the_log_and_the_spent_budget(operator: Operator):
    north = operator.sites["north"]
    north.allow({"max_example_epsilon": 8})
    north.join("")
    operator.begin(sites=["north"], rounds=1)
    operator.play()
    before = north.store.get(layout.KEY_FILE), north.records(), operator.rows.site("north").spending
    assert AuditLog(north.store).spent().example_steps
    assert invite(operator, "north", "stroke").code is None
    with pytest.raises(SiteInvalid, match="no site has joined for task stroke"):
        choose_sites(operator.rows, "stroke", None)
    join_with(north, "toy", "stroke")
    assert choose_sites(operator.rows, "stroke", None) == ("north",)
    assert choose_sites(operator.rows, "toy", None) == tuple(SITES)
    assert (north.store.get(layout.KEY_FILE), north.records(), operator.rows.site("north").spending) == before


def test_a_task_that_only_the_owner_has_added_gets_no_work_unless_the_operator_names_the_site(operator: Operator):
    join_with(operator.sites["south"], "toy", "stroke")
    assert operator.rows.site("south").tasks == ("toy", "stroke")
    with pytest.raises(SiteInvalid, match="were not invited for it: name them with --sites south"):
        choose_sites(operator.rows, "stroke", None)
    assert choose_sites(operator.rows, "stroke", ["south"]) == ("south",)
    invite(operator, "north", "stroke")
    join_with(operator.sites["north"], "toy", "stroke")
    notes = []
    assert choose_sites(operator.rows, "stroke", None, notes.append) == ("north",)
    assert "without an invitation: south" in notes[0]
    invite(operator, "south", "stroke")
    assert choose_sites(operator.rows, "stroke", None) == ("north", "south")


def test_a_task_that_the_owner_has_removed_is_refused_until_it_is_back(operator: Operator):
    join_with(operator.sites["north"], "stroke")
    with pytest.raises(InvalidRunInput, match="north takes part in stroke, and not in toy"):
        operator.begin()
    assert choose_sites(operator.rows, "toy", None) == ("south", "west")
    join_with(operator.sites["north"], "toy")
    assert choose_sites(operator.rows, "toy", None) == tuple(SITES)
    assert "invited" not in operator.rows.site("north").model_dump()


def test_an_invitation_for_a_joined_site_stores_no_code(operator: Operator):
    invite(operator, "north", "stroke")
    assert not operator.devices.codes.has_unused("north", operator.now, is_site=True)


@pytest.mark.parametrize(
    ("account", "task", "sentence"),
    [(None, "stroke", "in account 111122223333: invite it there"), ("111122223333", "toy", "name a further task")],
)
def test_a_joined_sites_name_is_not_free_for_another(operator: Operator, account, task, sentence):
    with pytest.raises(NameTaken, match=sentence):
        check_invitation(operator.rows, "north", account, [task])


def test_a_row_without_invited_tasks_was_invited_for_its_own():
    row = SiteRow(name="north", device="d", account=None, tasks=("toy",), wake=None, joined_at="2026-01-01")
    assert (row.is_member_of("toy"), row.is_member_of("stroke")) == (True, False)


def test_accepting_appends_the_task_and_changes_nothing_else():
    before = server().policy
    FILE.write_text(text := FILE.read_text() + "# The board has agreed.")
    site = accept(further())
    assert FILE.read_text().startswith(text)
    assert site.policy.model_copy(update={"tasks": {"toy": site.policy.tasks["toy"]}}) == before
    changed = {"programs": (PROGRAM,), "invitation": "north.stroke.json"}
    assert site.policy.tasks["stroke"] == before.tasks["toy"].model_copy(update=changed)
    assert [(task.task, task.program) for task in site.check().tasks] == [("toy", "a" * 64), ("stroke", PROGRAM)]


def test_a_further_task_is_as_strict_as_the_first_and_keeps_its_keeper():
    server()
    text = FILE.read_text().replace("min_group = 10", "min_group = 25").replace("min_sites = 2", "min_sites = 4")
    FILE.write_text(text.replace('"metrics", "statistics"', '"metrics", "loss"'))
    rules = accept(further(mask_keeper="B" * 87 + "=")).policy.tasks["stroke"]
    assert (rules.min_group, rules.min_sites, rules.shares, rules.mask_keeper) == (25, 4, ("metrics",), KEEPER)


def test_a_further_task_is_under_the_sites_budget_whatever_is_proposed():
    Path("my data").mkdir()
    np.savez("my data/all.npz", x=np.arange(300, dtype=np.float32).reshape(-1, 3), y=np.arange(100) % 2)
    accept(invitation(account=None), epsilon=3)
    policy = accept(further(epsilon=50)).policy
    rules = policy.tasks["stroke"]
    assert (policy.max_example_epsilon, rules.shares, rules.declared_examples) == (3, ("noisy_metrics",), 80)


@pytest.mark.parametrize(
    ("changes", "options", "sentence"),
    [
        ({"name": "south"}, {}, "name is north in .* and south in the invitation"),
        ({"api": "https://other.example/api"}, {}, "use the invitation for this site"),
        ({"tasks": {"toy": InvitedTask()}}, {}, "has toy already"),
        ({"code": "secret"}, {"epsilon": 8}, "exists already"),
        ({}, {"epsilon": 8}, "all tasks share the site's privacy budget"),
    ],
)
def test_an_invitation_that_does_not_fit_leaves_the_policy_as_it_is(changes, options, sentence):
    server()
    text = FILE.read_text()
    with pytest.raises(SiteInvalid, match=sentence):
        accept(further(**changes), **options)
    assert FILE.read_text() == text


def test_an_invitation_for_a_further_task_makes_no_site():
    site = server()
    with pytest.raises(SiteInvalid, match="has joined already, and there is no other"):
        new_site(further(), "my data", "other.toml", progress=False)
    Path("owner/north.json").write_text(further().model_dump_json())
    with pytest.raises(SiteInvalid, match="is for a site that has joined, and this one has not"):
        site.join()


def test_a_running_server_takes_a_task_only_when_its_owner_joins_again(monkeypatch):
    site = server()
    Server(site.policy, FILE.parent).store.put(layout.ENROLMENT, b"{}")
    seen = []

    def keep_working(work, *_):
        for step in (lambda: accept(further()), lambda: open_site(FILE, progress=False).join()):
            step()
            work()

    monkeypatch.setattr(Server, "tell_courier", lambda *_: None)
    monkeypatch.setattr("edgetrain.clients.site.membership.identity_of", lambda *_: None)
    monkeypatch.setattr("edgetrain.owners.site.serving.keep_working", keep_working)
    monkeypatch.setattr("edgetrain.owners.site.serving.work_once", lambda *given: seen.append([*given[-1].tasks]))
    site.serve()
    assert seen == [["toy"], ["toy", "stroke"]]
