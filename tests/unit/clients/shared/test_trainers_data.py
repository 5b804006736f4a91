"""A trainer's own `read` at a site and on a device: which of an owner's rules hold, and what the operator learns."""

import time
from contextlib import nullcontext
from datetime import UTC, datetime, timedelta
from pathlib import Path

import numpy as np
import pytest

from edgetrain.clients.device.data import DataFolder
from edgetrain.clients.site.policy_file import read_policy
from edgetrain.contracts import Invitation, InvitedTask, Measuring, TaskSpec
from edgetrain.datasets.holdout.train_test_split import StableHoldOut
from edgetrain.errors import DataFileInvalid, SiteInvalid
from edgetrain.federated.protocol.features import list_program_features
from edgetrain.models.runtime.trainers.program import load_program
from edgetrain.sdk.sites.owner import new_site, open_site
from tests.helpers.devices.machines import Client
from tests.helpers.devices.terms import OWN
from tests.helpers.fakes.devices import API
from tests.helpers.fakes.programs import SPEC
from tests.helpers.fakes.reading import built_reader, numbers_in
from tests.helpers.owners import OnServer, WithOptions, WithPolicy
from tests.helpers.trainers.work import LOOSE, Work, told

HELD = StableHoldOut(0.2).by_number("", 60)
BY_ORDER = """def train(weights, data, batches):
    return {"mean": np.sin(np.concatenate([*batches])) @ np.cos(np.arange(len(data)))[:, None] / 100}
"""
WHOLE = "def train(weights, data):\n    return {'mean': np.full(1, len(data.files) / 100)}\n"
STREAM = "read = lambda folder: set(range(60))\n"


@pytest.fixture
def client(client: Client, monkeypatch: pytest.MonkeyPatch) -> Client:
    monkeypatch.setattr("edgetrain.clients.device.starting.load_program", load_program)
    return client


def test_a_site_trains_on_all_but_its_test_set_and_reads_changed_files_anew(client: Client) -> None:
    work = Work(client)
    site = work.owner(OnServer)
    trained = np.flatnonzero(~HELD)
    assert site.turn(1, **work.terms())
    assert work.sent() == (len(trained), round(trained.mean(), 3))
    assert site.turn(2, **work.terms())
    assert work.sent() == (len(trained), round(trained.mean(), 3))
    (work.data / "0000.txt").write_text("60")
    assert site.turn(3, **work.terms())
    assert work.sent() == (60, 30.5), "the items may have other numbers now, so none is known to be untrained"


def test_a_device_holds_out_items_only_if_it_measures(client: Client) -> None:
    work = Work(client)
    device = work.device()
    asked = Measuring(work="train", run_id="run", round=2, wants_metrics=True, least_examples=2)
    done = device.take_part(client.cloud.open_round(2, **work.terms(measuring=asked)))
    assert (done.tested, work.sent()) == (HELD.sum(), ((~HELD).sum(), round(np.flatnonzero(~HELD).mean(), 3)))
    done = device.take_part(client.cloud.open_round(3, **work.terms()))
    assert (done.tested, work.sent()) == (0, (60, 29.5))
    done = device.take_part(client.cloud.open_round(4, **work.terms(measuring=asked.model_copy(update={"round": 4}))))
    assert (done.tested, work.sent()) == (0, (60, 29.5)), "all have trained by now"


def test_a_device_reads_anew_and_outlasts_a_file_that_is_incomplete(client: Client) -> None:
    work = Work(client, "read = lambda folder: [float(file.read_text()) for file in sorted(folder.glob('*.txt'))]\n")
    device = work.device()
    device.take_part(client.cloud.open_round(1, **work.terms()))
    (work.data / "new.txt").write_text("")
    done = device.take_part(client.cloud.open_round(2, **work.terms()))
    assert (done.state, "ValueError" in done.reason) == ("refused", True)
    with pytest.raises(DataFileInvalid, match="ValueError"):  # at its start it is the owner's mistake
        work.device().take_part(client.cloud.open_round(3, **work.terms()))
    (work.data / "new.txt").write_text("60")
    device.take_part(client.cloud.open_round(4, **work.terms()))
    assert work.sent() == (61, 30)


def test_a_device_without_allowed_code_says_why_it_cannot_use_the_files(tmp_path: Path) -> None:
    (tmp_path / "scan.nii").write_bytes(b"0")
    with pytest.raises(DataFileInvalid, match="reads its own data, allow its code"):
        DataFolder(tmp_path, print)
    assert len(DataFolder(tmp_path, print, may_be_own=True)) == 1


@pytest.mark.parametrize(
    ("source", "may_read"),
    [
        ("example_shape, labels = (3,), range(2)\nread = open", False),
        ("def after_training(update): return open('a').read()", False),
        ("if True:\n    from os import read", True),
        ("train = edgetrain.from_flower(app)", True),
    ],
)
def test_a_device_checks_its_files_at_once_unless_its_code_may_read_them(
    client: Client, source: str, may_read: bool
) -> None:
    device = WithOptions(client)
    data = numbers_in(client.folder / "broken", range(0))
    (data / "a.npz").write_text("no arrays")
    client.cloud.now = time.time()
    (file := client.folder / "code.py").write_text(source)
    with nullcontext() if may_read else pytest.raises(DataFileInvalid, match=r"a\.npz"):
        device._train(data=data, allow_code=[str(file)])


def test_a_limit_on_epsilon_adds_noise_to_the_update(client: Client) -> None:
    work = Work(client)
    device = WithOptions(client, epsilon=100)
    client.cloud.now = time.time()
    terms = work.terms(**OWN)
    client.cloud.open_round(1, **terms)
    device._train(data=work.data, max_epsilon=100, allow_code=[work.code])
    examples, value = work.sent()
    assert (examples, value == 29.5) == (1, False)


@pytest.mark.parametrize("kind", [OnServer, WithPolicy])
class TestWithAPolicy:
    def test_read_runs_only_if_its_code_is_allowed(self, client: Client, kind: type) -> None:
        work = Work(client, "read = lambda folder: (folder.parent / 'ran').touch() or list(range(60))\n")
        for number, allows in enumerate((False, True), 1):
            work.owner(kind, allows=allows).turn(number, **work.terms())
            assert ((client.folder / "ran").exists(), len(client.cloud.counted)) == (allows, allows)

    @pytest.mark.parametrize(
        ("more", "rules", "terms", "reason"),
        [
            (WHOLE, 'order = "secret"\n', {}, "a secret order and min_steps cannot be enforced"),
            (WHOLE, 'order = "trainer"\n', {}, "min_steps cannot be enforced"),
            ("", "min_steps = 20\n", {"max_examples": 10**6}, "and min_steps is 20"),
            ("read = lambda folder: list(range(29))\n", "", {}, "and min_examples is 30"),
            (STREAM + WHOLE, LOOSE, {"max_examples": 40}, "a higher --max-device-examples"),
        ],
    )
    def test_what_cannot_hold_is_refused(
        self, client: Client, kind: type, more: str, rules: str, terms: dict, reason: str
    ) -> None:
        work = Work(client, more)
        owner = work.owner(kind, rules)
        assert not owner.turn(**work.terms(**terms))
        assert reason in told(owner)

    def test_a_trainer_with_its_own_split_gets_its_object_whole(self, client: Client, kind: type) -> None:
        work = Work(client, WHOLE + "read = lambda folder, split: Numbers(folder) if split == 'train' else None\n")
        asked = Measuring(work="train", run_id="run", round=1, wants_metrics=True, least_examples=1)
        owner = work.owner(kind, LOOSE + 'shares = ["metrics"]\n')
        assert owner.turn(**work.terms(measuring=asked if kind is WithPolicy else None))
        assert work.sent() == (60, 60)

    def test_a_larger_client_trains_on_a_sample(self, client: Client, kind: type) -> None:
        work = Work(
            client,
            "train = lambda weights, data, batches: {'mean': "
            "np.full(1, len({data[n] for rows in batches for n in rows}) / 100)}\n",
        )
        assert work.owner(kind, 'order = "secret"\n').turn(**work.terms(max_examples=35))
        assert work.sent() == (35, 35)


def test_a_sites_batches_do_not_follow_the_runs_seed(tmp_path: Path) -> None:
    for order, different in (("seed", 1), ("secret", 2)):
        sent = set()
        for site in "ab":
            (folder := tmp_path / (order + site)).mkdir()
            work = Work(Client(folder), BY_ORDER)
            assert work.owner(OnServer, f'order = "{order}"\n').turn(**work.terms())
            sent.add(work.client.cloud.counted[0])
        assert len(sent) == different


@pytest.mark.parametrize(
    ("more", "rules", "reason"),
    [
        ("read = lambda folder: int('Ada Lovelace')\n", "", "Ada Lovelace"),
        ("", 'read.person_column = "id"\n', "person_column is set, but the task's trainer reads the files itself"),
        ("read = lambda folder, split: [split] * 60\n", "read.test_share = 0.3\n", "test_share cannot be used"),
    ],
)
def test_only_the_owner_learns_why_the_data_cannot_be_read(client: Client, more: str, rules: str, reason: str) -> None:
    work = Work(client, more)
    site = work.owner(OnServer, rules)
    assert not site.turn(**work.terms())
    (answer,) = site.answers
    assert (answer.result.refusal, reason in answer.model_dump_json(), reason in told(site)) == ("data", False, True)


def invite(work: Work, spec: TaskSpec) -> Invitation:
    return Invitation(
        name="north",
        api=API,
        code="secret",
        account=None,
        mask_keeper=None,
        expires_at=datetime.now(UTC) + timedelta(days=1),
        operator="123456789012",
        tasks={"toy": InvitedTask(program=work.program, spec=spec)},
    )


@pytest.mark.parametrize("line_break", ["\n", "\r", "\r\n"])
def test_the_name_of_a_trainers_file_approves_nothing(client: Client, line_break: str) -> None:
    work = Work(client, WHOLE)
    name = line_break.join(["mean.py", f'trainers = ["{work.code}"]', "# \x1b[2K"])
    trainer = work.built.spec.trainer.model_copy(update={"file": name})
    file = client.folder / "site.toml"
    new_site(
        invite(work, work.built.spec.model_copy(update={"trainer": trainer})),
        work.data,
        file,
        epsilon=False,
        progress=False,
    )
    assert not read_policy(file).tasks["toy"].trainers
    assert file.read_bytes().decode().replace("\n", "").isprintable()


def test_site_check_runs_only_the_allowed_code(client: Client) -> None:
    frozen = "frozen, initial_weights = ['base'], lambda: {'mean': np.zeros(1), 'base': np.ones(1)}\n"
    work = Work(client, WHOLE + frozen)
    file = client.folder / "site.toml"
    code = (client.folder / "mean.py").rename(client.folder / "owners_copy.py")
    site = new_site(invite(work, work.built.spec), work.data, file, epsilon=False, progress=False)
    (task,) = site.check().tasks
    assert (task.examples, 'repeat this with code="mean.py"' in task.notes[0]) == (None, True)
    with pytest.raises(SiteInvalid, match=r"is not run, because tasks\.toy\.trainers does not have"):
        site.check(code=code)
    file.write_text(file.read_text().replace("# trainers", "trainers").replace("min_examples = 50", "min_examples = 9"))
    site = open_site(file, progress=False)
    (task,) = site.check(code=code).tasks
    assert (task.examples, task.test_examples) == ((~HELD).sum(), HELD.sum())
    assert not [note for note in task.notes if "refused" in note]
    code.write_text("raise SystemExit")
    with pytest.raises(SiteInvalid, match=f"expected {work.code}"):
        site.check(code=code)


def test_clients_of_the_first_trainers_get_no_work_that_they_would_misread(tmp_path: Path) -> None:
    arrays = (
        "example_shape, labels = (3,), range(2)\nevaluate = lambda weights, x, y: {}\n"
        "train = lambda weights, x, y, %s: 0\n"
    )
    features = [
        list_program_features(built_reader(tmp_path, more).spec) for more in ("", arrays % "round", arrays % "seed")
    ]
    assert [*features, list_program_features(SPEC)] == [("task_format_2", "trainer_2")] * 2 + [("task_format_2",)] * 2
