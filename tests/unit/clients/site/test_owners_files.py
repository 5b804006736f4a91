"""Invitations, policies and data folders as owners get and write them.

A wrong one gets a sentence, and changes nothing.
"""

import json
import math
from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest
from typer.testing import CliRunner

from edgetrain import get_task, new_site, open_site
from edgetrain.cli import site_budget
from edgetrain.cli.app import app
from edgetrain.cli.display.site_log import show_check
from edgetrain.clients.shared.data import read_examples
from edgetrain.clients.site.policy_file import read_policy
from edgetrain.contracts import InvitedTask, SiteData, SitePolicy, TaskPolicy
from edgetrain.errors import DataFileInvalid, SiteInvalid
from edgetrain.owners.site.checking import ONLY_HERE
from edgetrain.tasks.compiler.building import load_or_build
from tests.helpers.fakes.programs import SPEC
from tests.helpers.project import ROOT
from tests.helpers.sites.servers import DATA, KEEPER, here, invitation, server

__all__ = ["here"]  # fixtures


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_an_invitation_gives_a_cautious_policy_however_the_shell_has_saved_it(encoding):
    Path("north.json").write_text(invitation().model_dump_json(indent=2), encoding, newline="\r\n")
    result = CliRunner().invoke(app, ["site", "new", "north.json", "--data", DATA, "--epsilon", "none"])
    assert (result.exit_code, "cdk deploy EdgetrainSite" in result.stderr) == (0, True)
    policy = read_policy(Path("site.toml"))
    assert policy.tasks == {
        "toy": TaskPolicy(
            data=DATA,
            programs=("a" * 64,),
            mask_keeper=KEEPER,
            min_sites=2,
            min_pooled_sites=3,
            shares=("metrics", "statistics"),
        )
    }
    assert (policy.account, "secret" in Path("site.toml").read_text()) == ("011122223333", False)
    Path("site.toml").write_text(Path("site.toml").read_text(), encoding, newline="\r\n")
    assert read_policy(Path("site.toml")) == policy


@pytest.mark.parametrize(
    ("proposed", "options", "typed", "budget"),
    [
        (4, [], None, 4),
        (4, ["--epsilon", "2.5"], None, 2.5),
        (4, ["--epsilon", "none"], None, None),
        (None, [], ["0", "", "3"], 3),
        (4, [], ["", "2"], 2),
        (4, [], ["None"], None),
    ],
)
def test_the_owner_decides_on_the_budget_and_reads_what_follows(monkeypatch, proposed, options, typed, budget):
    Path("north.json").write_text(invitation(epsilon=proposed).model_dump_json())
    if typed is not None:
        terminal = SimpleNamespace(isatty=lambda: True)
        monkeypatch.setattr(site_budget, "sys", SimpleNamespace(stdin=terminal, stderr=terminal))
    arguments = ["site", "new", "north.json", "--data", DATA, *options]
    result = CliRunner().invoke(app, arguments, input="".join(f"{line}\n" for line in typed or ()))
    policy = read_policy(Path("site.toml"))
    shares = ("metrics", "statistics") if budget is None else ("noisy_metrics",)
    assert (policy.max_example_epsilon, policy.tasks["toy"].shares) == (budget, shares)
    for text in (result.stderr, Path("site.toml").read_text()):
        assert ("without noise, so the operator can reconstruct rows" in text) == (budget is None)


def test_a_script_that_chooses_no_budget_is_refused_with_both_remedies():
    Path("north.json").write_text(invitation().model_dump_json())
    result = CliRunner().invoke(app, ["site", "new", "north.json", "--data", DATA])
    assert (result.exit_code, "--epsilon 8; or --epsilon none" in result.stderr) == (2, True)
    with pytest.raises(SiteInvalid, match="epsilon=8; or epsilon=False"):
        new_site("north.json", DATA)
    assert [path.name for path in Path().iterdir()] == ["north.json"]


@pytest.mark.parametrize("epsilon", [0, -1, 51, math.nan, "8", True])
def test_an_invalid_budget_writes_nothing(epsilon):
    with pytest.raises(SiteInvalid, match=r"expected a number from 0\.1 to 50"):
        new_site(invitation(), DATA, epsilon=epsilon, progress=False)
    assert list(Path().iterdir()) == []


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        ({"code": "0ABC"}, "keeper is the operator's own, so"),
        ({"code": "1ABC"}, "is not the operator's own"),
        ({}, "unknown whether"),
        ({"mask_keeper": None}, "no mask keeper"),
    ],
)
def test_the_policy_and_the_check_say_whose_the_keeper_is(changes, words):
    Path("data").mkdir()
    np.savez("data/all.npz", x=np.arange(300, dtype=np.float32).reshape(-1, 3), y=np.arange(100) % 2)
    given = invitation(account=None, **changes)
    assert "epsilon" not in given.model_dump_json()  # earlier sites would refuse it
    site = new_site(given, "data", epsilon=False, progress=False)
    rows, *pooling, keeper = site.check().tasks[0].exposure
    assert ["can read those totals" in one for one in pooling] == [True] * bool(given.mask_keeper)
    assert ("reconstruct rows" in rows, words in keeper, words in site.file.read_text()) == (True, True, True)


def test_several_tasks_have_their_own_data_and_a_place_stays_text():
    tasks = {"toy": InvitedTask(), "other": InvitedTask()}
    place = 's3://ward-data/year=2026/"\\ Müller\n[x]/'
    Path("north.json").write_text(invitation(tasks=tasks).model_dump_json())
    assert (
        CliRunner()
        .invoke(
            app, ["site", "new", "north.json", "--data", f"toy={DATA}", "--data", f"other={place}", "--epsilon=none"]
        )
        .exit_code
        == 0
    )
    assert {name: task.data for name, task in read_policy(Path("site.toml")).tasks.items()} == {
        "toy": DATA,
        "other": place,
    }


@pytest.mark.parametrize(
    ("text", "data", "sentence"),
    [
        ("", DATA, "is empty"),
        ("The owner continues with\n{}", DATA, "north.json is not JSON: line 1"),
        ('{"name": "north"}', DATA, "is not an invitation"),
        (
            json.dumps({**json.loads(invitation().model_dump_json()), "format": 2}),
            DATA,
            "not an invitation of this version",
        ),
        (
            invitation(expires_at=datetime(2020, 1, 2, tzinfo=UTC)).model_dump_json(),
            DATA,
            "has expired on 2020-01-02: ask the operator",
        ),
        (invitation().model_dump_json(), "ward-data/toy", "expected s3://BUCKET/PREFIX/"),
        (invitation().model_dump_json(), "s3://ward-data/*", r"without \* \? \$"),
        (invitation().model_dump_json(), {"other": DATA}, "data={'toy': 'PLACE'}"),
        (invitation(account=None).model_dump_json(), "gs://ward/toy", "expected a folder, or s3://"),
        (invitation(account=None).model_dump_json(), "nowhere", "expected the folder"),
    ],
    ids=lambda value: "" if not isinstance(value, str) or len(value) > 60 else value,
)
def test_a_wrong_invitation_writes_nothing(text, data, sentence):
    Path("north.json").write_text(text)
    with pytest.raises(SiteInvalid, match=sentence):
        new_site("north.json", data, epsilon=False)
    assert [path.name for path in Path().iterdir()] == ["north.json"]


def test_a_saved_invitation_is_private_because_it_has_the_code():
    Path("north.json").touch()
    Path("north.json").chmod(0o644)
    new_site(invitation(), DATA, epsilon=False)
    assert Path("north.json").stat().st_mode & 0o777 == 0o600


def test_a_policy_is_not_overwritten():
    Path("site.toml").write_text("mine")
    with pytest.raises(SiteInvalid, match="exists already"):
        new_site(invitation(), DATA)
    assert Path("site.toml").read_text() == "mine"


@pytest.mark.parametrize(
    ("old", "new", "sentence"),
    [
        ("min_examples", "min_exmples", "no setting tasks.toy.min_exmples: did you mean min_examples"),
        ("test_share", "max_epsilon = 8\ntest_share", r"max_epsilon: expected it above the first \[tasks.NAME\]"),
        ("test_share", "min_steps = 8\ntest_share", r"expected it below \[tasks.NAME\]$"),
        ("min_sites = 2", "min_sites = 0", "tasks.toy.min_sites is 0: expected greater than or equal to 1"),
        (
            "min_examples = 50",
            "min_examples = 1.000",
            "tasks.toy.min_examples is 1.000: expected a whole number without",
        ),
        ("min_sites = 2", "min_sites = true", "tasks.toy.min_sites is true: expected a number"),
        ('name = "north"', 'name = "north"\nmax_epsilon = true', "max_epsilon is true: expected a number"),
        ('"metrics",', '"metric",', "shares.0 is 'metric': expected 'metrics'"),
        ('"north"', "\u201cnorth\u201d", "is not TOML.*line 2.*straight quotes"),
        ('"011122223333"', "11122223333", "account is 11122223333: expected a valid string"),
        ('name = "north"', 'name =\u00a0"north"', r"line 2.*name =\\xa0.*plain spaces"),
        ('"north"', '"St. Mary"', "name is 'St. Mary': expected 1 to 64 of A-Z"),
        ('name = "north"', "", "name is missing"),
        ("s3://", "gs://", "expected s3://BUCKET/PREFIX/ without"),
    ],
)
def test_a_wrong_policy_names_its_setting(old, new, sentence):
    file = new_site(invitation(), DATA, epsilon=False).file
    file.write_text(file.read_text().replace(old, new))
    with pytest.raises(SiteInvalid, match=sentence):
        open_site()


@pytest.mark.parametrize(
    ("changes", "sentence"),
    [
        ({"name": "south"}, "name is north in .*, and south in the invitation"),
        ({"account": "999999999999"}, "account is None in .*, and 999999999999 in the invitation"),
        ({"expires_at": datetime(2020, 1, 2, tzinfo=UTC)}, "has expired"),
    ],
)
def test_a_site_joins_only_with_its_own_invitation(changes, sentence):
    site = server()
    Path("owner/north.json").write_text(invitation(**{"account": None, **changes}).model_dump_json())
    with pytest.raises(SiteInvalid, match=sentence):
        site.join()
    assert site.log().entries == ()


def test_the_check_counts_the_examples_and_says_what_would_leave():
    (task,) = server().check().tasks
    assert (task.data, task.examples, task.test_examples, task.notes[2:]) == ("../my data", 81, 19, ())
    assert task.notes[0] == ONLY_HERE
    assert task.leaves[0] == "a model update of 8 numbers in each round, masked, in a sum of at least 2 sites"
    assert not any("loss" in sentence for sentence in task.leaves)
    assert "its version of Edgetrain" in task.leaves


def test_a_new_policy_with_a_budget_declares_a_round_size():
    server()
    site = new_site(
        invitation(account=None, tasks={"toy": InvitedTask(program="a" * 64, spec=SPEC)}),
        "my data",
        epsilon=8,
        progress=False,
    )
    assert read_policy(Path("site.toml")).tasks["toy"].declared_examples == 80  # of 81 to train on, and 19 to test
    assert not any("declared_examples" in note for note in site.check().tasks[0].notes)
    Path("site.toml").write_text(Path("site.toml").read_text().replace("declared_examples = 80", ""))
    assert "set declared_examples = 80" in CliRunner().invoke(app, ["site", "check"]).output


@pytest.mark.parametrize("spec", [SPEC, None])
def test_the_check_prints_every_word_that_would_leave(spec, capsys):
    rows = [f"{at % 7}.5,{at % 11},{at % 3},Mrs X{at % 5},{('East', 'West')[at % 2]},{at % 2}" for at in range(100)]
    Path("data").mkdir()
    Path("data/rows.csv").write_text("\n".join(["dose,age,stage,x,ward,label", *rows]))
    task = InvitedTask(program="a" * 64, spec=spec) if spec else InvitedTask()
    site = new_site(invitation(account=None, tasks={"toy": task}), "data", epsilon=False, progress=False)
    show_check(site.check())
    printed = capsys.readouterr()
    assert printed.out.split("These are all the words that would leave:\n")[1].splitlines() == [
        "  - the column 'age' with '0'",
        "  - the column 'stage' with '0', '1', '2'",
        "  - the column 'ward' with 'East', 'West'",
        "  - the column 'label' with '0', '1'",
        "  - column with numbers: 'dose'",
        "  - column whose values are not described: 'x'",
    ]
    assert "The column x is not described, because its values look like people's names" in " ".join(printed.err.split())
    site.file.write_text(site.file.read_text().replace('"statistics"', '"loss"'))
    assert open_site(site.file).check().tasks[0].columns is None


@pytest.mark.parametrize(
    ("given", "sentence"),
    [({"examples": 55}, "45 training examples, and min_examples is 50"), ({"width": 4}, "all.npz")],
)
def test_the_check_finds_data_that_do_not_fit(given, sentence):
    with pytest.raises(DataFileInvalid, match=sentence):
        server(**given).check()


def test_the_manual_has_every_setting_of_a_policy():
    docs = ROOT / "docs"
    page = (docs / "site_policy.md").read_text() + (docs / "reference/policy.md").read_text()
    settings = {*SitePolicy.model_fields, *TaskPolicy.model_fields, *SiteData.model_fields} - {"tasks", "read"}
    assert {name for name in settings if f"`{name}`" not in page} == set()


@pytest.mark.tensorflow
def test_numbers_outside_the_range_of_a_built_task_are_refused(tmp_path):
    np.savez(tmp_path / "all.npz", x=np.full((60, 8, 8, 1), 16, np.float32), y=np.arange(60) % 10)
    with pytest.raises(DataFileInvalid, match="number 0 is 16: expected 0 to 1"):
        read_examples(tmp_path, load_or_build(get_task("digits"), "mlp").spec, "north", SiteData())
