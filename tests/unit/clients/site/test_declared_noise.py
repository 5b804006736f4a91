"""A site charges a trainer's own DP-SGD to its budget."""

from hashlib import sha256
from pathlib import Path

import pytest

from edgetrain import keys
from edgetrain.cli.display.site_log import show_log
from edgetrain.clients.site.worker import Worker
from edgetrain.contracts import ClientSettings, ExamplePrivacy, program_hash
from edgetrain.federated import weights
from edgetrain.federated.privacy.examples import compute_rdp_epsilon
from edgetrain.importing.tasks.programs import upload_program
from edgetrain.models.runtime.trainers.program import load_program
from edgetrain.owners.site.log import read_log
from edgetrain.tasks.compiler.building import load_or_build
from edgetrain.tasks.files.loading import task_of_file
from tests.helpers.devices.machines import Client
from tests.helpers.devices.policies import guarded
from tests.helpers.fakes.dp_sgd import AS_ASKED, noisy_trainer
from tests.helpers.sites.budgets import DP_SGD, STEPS, again, spent
from tests.helpers.sites.operator import Operator, PlayedSite
from tests.helpers.trainers.owner import Owner

STEP = ExamplePrivacy(clip_norm=1, noise_multiplier=2, sampling_rate=0.25)


def with_trainer(operator: Operator, folder: Path, declared: str = AS_ASKED, budget: float = 8) -> PlayedSite:
    built = load_or_build(task_of_file(noisy_trainer(folder, declared)))
    north = operator.sites["north"]
    upload_program(operator.stores.models, "toy", built.program_id, built.files)
    program = program_hash(*(sha256(built.files[name]).hexdigest() for name in (keys.TRAINER_FILE, keys.SPEC_FILE)))
    north.allow(
        {"max_example_epsilon": budget, "instance_type": "ml.m5.large"},
        programs=[program],
        trainers=[built.spec.trainer.code],
        shares=["loss"],
    )
    north.worker = Worker(north.store, north._open, operator.clock, load=load_program)
    operator.now -= operator.now % 86_400
    return north


def test_rounds_are_charged_until_the_budget_is_spent(operator: Operator, tmp_path: Path, capsys) -> None:
    two_rounds = compute_rdp_epsilon([(STEP, 2 * STEPS)], 1e-5)
    north = with_trainer(operator, tmp_path, budget=two_rounds + 0.01)
    operator.begin(sites=["north"], **DP_SGD)
    operator.play(1)
    operator.open(2)
    assert [again(north), again(north)] == [None, None]  # the same result leaves again, at no cost
    operator.finish(2)
    operator.open(3)

    assert (again(north), spent(north)[1]) == ("budget", 2)
    log = read_log(north.store, north.policy, None)
    assert log.example_epsilon == two_rounds
    assert {record.output.update.loss for record in north.records("sent")} == {None}
    show_log(log)
    shown = " ".join(capsys.readouterr().out.split())
    assert "the trainer's code declares at most 8 steps of DP-SGD with noise 2 at sampling rate 0.25" in shown
    assert "that trusts what its approved code declares" in shown


@pytest.mark.parametrize(("declared", "note"), [("[]", "declares no steps"), ("(1, 0.25, 8)", "reveals more")])
def test_an_update_without_a_valid_declaration_stays_and_is_charged(operator: Operator, tmp_path: Path, declared, note):
    north = with_trainer(operator, tmp_path, declared)
    operator.begin(sites=["north"], **DP_SGD)
    operator.open()

    assert (again(north), spent(north), north.records("sent")) == ("failed", (1, 1), [])
    assert note in read_log(north.store, north.policy, None).entries[-1].notes[0]


def test_a_run_without_the_noise_is_refused_before_the_code_runs(operator: Operator, tmp_path: Path) -> None:
    north = with_trainer(operator, tmp_path, "(2, 0.25, 8)")
    operator.begin(sites=["north"])
    operator.open()

    assert (again(north), north.reads) == ("noise", 0)


def test_a_run_gets_the_noise_that_the_budget_needs(operator: Operator, tmp_path: Path) -> None:
    north = with_trainer(operator, tmp_path)
    north.run(None)
    operator.begin(sites=["north"], rounds=1, client={"steps": STEPS})
    operator.open()

    assert (again(north), spent(north)) == (None, (1, 1))


def test_the_code_gets_one_row_of_each_person(operator: Operator, tmp_path: Path) -> None:
    north = with_trainer(operator, tmp_path)
    north.allow(read={"person_column": "patient", "test_share": 0})
    (north.folder / "patients.npz").unlink()
    rows = "".join(f"{row % 64},{row}.5,1,2,{row % 2}\n" for row in range(200))
    (north.folder / "visits.csv").write_text("patient,a,b,c,label\n" + rows)
    operator.begin(sites=["north"], **DP_SGD)
    operator.open()

    assert again(north) is None
    (sent,) = (key for key in operator.stores.runs.keys("runs/") if "/updates/" in key)
    assert weights.decode(operator.stores.runs.get(sent))["bias"].tolist() == [64 / 1024] * 2


@pytest.mark.parametrize(("declared", "states"), [(AS_ASKED, ["counted", "refused"]), ("[]", ["refused"] * 2)])
def test_a_device_with_a_policy_is_charged_alike(tmp_path: Path, declared: str, states: list[str]) -> None:
    owner = Owner(Client(tmp_path), is_site=False)
    one_round = compute_rdp_epsilon([(STEP, STEPS)], 1e-5)
    owner.offer(noisy_trainer(tmp_path, declared))
    owner.client._load = load_program
    rules = f'data = "data"\nprograms = ["{owner.program}"]\ntrainers = ["{owner.code}"]\nmin_examples = 5'
    device, site = guarded(owner.client, f"max_example_epsilon = {one_round + 0.01}\n[tasks.toy]\n{rules}")
    terms = owner.terms | {"settings": ClientSettings(example_privacy=STEP, steps=STEPS)}

    done = [device.take_part(owner.client.cloud.open_round(number, **terms)) for number in (1, 2)]
    assert ([one.state for one in done], len({offer.sha256 for offer in owner.client.cloud.offers})) == (
        states,
        states.count("counted"),
    )
    assert (done[1].reason.partition(":")[0], site.log().example_epsilon) == ("budget", one_round)
