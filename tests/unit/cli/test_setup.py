"""`edgetrain setup`."""

from dataclasses import replace

import pytest

import edgetrain.cloud.federation
from edgetrain import keys
from edgetrain.cloud.registry import list_models
from edgetrain.documents.general import SetupDocument
from edgetrain.errors import BuildFailed
from edgetrain.importing.tasks.programs import upload_program
from edgetrain.operating.setup import finishing as setup
from edgetrain.operating.users import accounts as users
from edgetrain.server.state.current_task import find_index
from edgetrain.server.validation.inputs import parse_input
from edgetrain.tasks.builtin.digits import Digits
from tests.helpers.cli.programs import _no_tensorflow, built, model_in_use
from tests.helpers.fakes.federation import play
from tests.helpers.fakes.sign_in import FakeGateway, UserPoolCloud

__all__ = ["_no_tensorflow"]

WEB = "https://d1.cloudfront.net"


@pytest.fixture(scope="module")
def pools():
    return UserPoolCloud()


@pytest.fixture
def sign_in(pools, monkeypatch):
    made = pools.sign_in(FakeGateway())
    monkeypatch.setattr(setup, "connect_sign_in", lambda _connection: made)
    return made


@pytest.fixture
def only_federated(federation, monkeypatch):
    monkeypatch.setattr(setup, "connect", lambda _connection: federation)
    monkeypatch.setattr("edgetrain.cloud.releases.upgrades.read_stacks", lambda _connection: ({}, {}))
    monkeypatch.setattr(
        setup, "read_stacks", lambda _connection: ({"EdgetrainStorage": "", "EdgetrainObservability": ""}, {})
    )
    return federation


@pytest.fixture
def deployed(federation, monkeypatch):
    """Return a federation with an endpoint and a web site."""
    made = replace(federation, outputs=replace(federation.outputs, web_url=WEB, endpoints={"objects": "endpoint"}))
    for module in (setup, edgetrain.cloud.federation):
        monkeypatch.setattr(module, "connect", lambda _connection: made)
    monkeypatch.setattr("edgetrain.cloud.releases.upgrades.read_stacks", lambda _connection: ({}, {}))
    monkeypatch.setattr(
        setup, "read_stacks", lambda _connection: ({"EdgetrainStorage": "", "EdgetrainObservability": ""}, {})
    )
    monkeypatch.setattr(setup, "set_up_site", lambda _connection, _say: None)
    return made


def run(edgetrain_, *words) -> SetupDocument:
    return SetupDocument.model_validate(edgetrain_("setup", *words, "--json").document)


def test_a_new_deployment_gets_everything_once(edgetrain_, deployed, sign_in):
    first = run(edgetrain_, "--operator", "ann")
    again = run(edgetrain_, "--operator", "ann")
    assert (first.web_url, first.state_machine_arn) == (WEB, deployed.outputs.state_machine_arn)
    assert parse_input(first.run_input).task == "digits"
    assert first.registered_detector
    assert first.imported_digits
    assert first.password
    assert again == first.model_copy(update={"registered_detector": False, "imported_digits": False, "password": None})
    assert [model.version for model in list_models(deployed, "objects")] == [1]
    assert [(person.name, person.operator) for person in users.list_users(sign_in).people] == [("ann", True)]


def test_a_deployment_without_the_web_app_gets_the_sample_data(edgetrain_, only_federated):
    assert edgetrain_("setup").stdout.splitlines() == [
        "Web app:       not deployed",
        f"State machine: {only_federated.outputs.state_machine_arn}",
        'Input:         {"task": "digits", "rounds": 3}',
    ]
    assert find_index(only_federated.data, "digits") is not None
    assert list(list_models(only_federated, "objects")) == []


def test_imported_data_and_their_model_stay(edgetrain_, only_federated):
    mine = edgetrain_("data", "import", "--task", "digits", "--clients", "3", "--model", "mlp", "--json").document
    assert not run(edgetrain_).imported_digits
    assert find_index(only_federated.data, "digits").dataset_id == mine["dataset_id"]
    assert model_in_use(only_federated) == ("mlp", mine["program_id"])


def test_data_that_are_imported_meanwhile_stay(edgetrain_, only_federated, monkeypatch):
    mine = {}
    building = setup.build_sample

    def before_the_user(*arguments, **options):
        sample = building(*arguments, **options)
        words = ("data", "import", "--task", "digits", "--clients", "3", "--model", "mlp", "--json")
        mine.update(edgetrain_(*words).document)
        return sample

    monkeypatch.setattr(setup, "build_sample", before_the_user)
    setup.import_sample(only_federated, print)
    assert find_index(only_federated.data, "digits").dataset_id == mine["dataset_id"]
    assert model_in_use(only_federated) == ("mlp", mine["program_id"])


def test_a_task_with_versions_but_no_data_gets_no_sample(edgetrain_, only_federated):
    play(only_federated, only_federated.executions.start("at-sites", "{}"), {"task": "digits"})
    assert run(edgetrain_).run_input is None
    assert "the sample data were left out" in edgetrain_("setup").stderr


def test_a_program_of_the_user_stays(edgetrain_, only_federated):
    upload_program(only_federated.models, "digits", "mine", built(Digits()).files)
    pointer = only_federated.models.get(keys.program_pointer("digits"))
    assert run(edgetrain_).run_input is None
    assert only_federated.models.get(keys.program_pointer("digits")) == pointer


def test_an_address_gets_its_password_by_mail(edgetrain_, deployed, sign_in):
    first = run(edgetrain_, "--operator", "ann@example.org")
    assert (first.operator, first.password, first.mailed_password) == ("ann@example.org", None, True)
    assert "ann@example.org, whose password is unchanged" in edgetrain_("setup", "--operator", "ann@example.org").stdout
    assert [(person.name, person.operator) for person in users.list_users(sign_in).people] == [("ann", True)]


def test_a_program_that_was_only_built_gets_the_sample(edgetrain_, only_federated):
    edgetrain_("tasks", "build", "digits")
    assert run(edgetrain_).imported_digits


def test_an_existing_person_becomes_an_operator(edgetrain_, deployed, sign_in):
    users.invite(sign_in, "ann")
    assert "ann, whose password is unchanged" in edgetrain_("setup", "--operator", "ann").stdout
    assert users.list_users(sign_in).people[0].operator


@pytest.mark.parametrize(
    ("name", "words"), [("scanner", "user scanner exists already"), ("a b", "'a b'"), ("a@b", "'a@b'")]
)
def test_an_unusable_name_is_refused_before_anything_changes(edgetrain_, deployed, sign_in, name, words):
    users.add_machine(sign_in, "scanner", ("detect",))
    outcome = edgetrain_("setup", "--operator", name)
    assert outcome.code == 2
    assert words in outcome.sentence
    assert (find_index(deployed.data, "digits"), list(list_models(deployed, "objects"))) == (None, [])


def test_a_failure_does_not_lose_the_password(edgetrain_, deployed, sign_in, monkeypatch):
    def fails(_connection, _say):
        raise BuildFailed("the web app does not build")

    with monkeypatch.context() as broken:
        broken.setattr(setup, "set_up_site", fails)
        assert edgetrain_("setup", "--operator", "ann").code == 1
    assert run(edgetrain_, "--operator", "ann").password


def test_the_link_opens_the_region_of_the_state_machine():
    arn = "arn:aws:states:eu-north-1:123456789012:stateMachine:FederatedTraining"
    page = "https://eu-north-1.console.aws.amazon.com/states/home?region=eu-north-1#/statemachines/view/"
    assert setup.console_url(arn) == page + arn


def test_a_part_that_is_not_deployed_is_named_with_its_command(edgetrain_, only_federated):
    assert run(edgetrain_).not_deployed == {"central training": "edgetrain deploy EdgetrainCentral"}
    assert (
        "To add central training, run `edgetrain deploy EdgetrainCentral --cloud local`." in edgetrain_("setup").stderr
    )
