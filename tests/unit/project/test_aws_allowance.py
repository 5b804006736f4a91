"""The allowed usage in an AWS account, its estimated cost, and the user's confirmation."""

from types import SimpleNamespace

import pytest

from edgetrain.deployment.naming import PREFIX_VARIABLE
from edgetrain.server.reports import prices
from tests.account import __main__ as program
from tests.account.estimate import estimate, total
from tests.helpers.cloud.target import (
    SITE_PROFILE_VARIABLE,
    SITE_REGION_VARIABLE,
    TARGET_VARIABLE,
    Allowance,
    BeyondAllowance,
    in_an_account,
)


def test_a_run_is_counted_before_it_is_started():
    left = Allowance(executions=2, rounds=7, trainings=30)
    left.take({"task": "digits", "rounds": 3, "clients_per_round": 6})
    assert left == Allowance(executions=1, rounds=4, trainings=12)
    with pytest.raises(BeyondAllowance, match="3 rounds of 6 clients"):
        left.take({"task": "digits", "rounds": 3, "clients_per_round": 6})


def test_a_run_that_will_be_refused_trains_no_client():
    left = Allowance(executions=1, rounds=0, trainings=0)
    left.take({"task": "digits", "rounds": "many"})
    assert left == Allowance(executions=0, rounds=0, trainings=0)
    with pytest.raises(BeyondAllowance):
        left.take({"task": "digits", "rounds": "many"})


def test_more_clients_than_have_data_do_not_train():
    left = Allowance(executions=1, rounds=1, trainings=8, clients=8)
    left.take({"task": "digits", "rounds": 1, "clients_per_round": 500})
    assert left.trainings == 0


def test_the_estimate_grows_with_the_allowance():
    """Calculated by hand: one training of 5 s at 1,769 MB."""
    none, one = (estimate(Allowance(executions=0, rounds=0, trainings=number)) for number in (0, 1))
    gb_seconds = 1_769 / 1_024 * 5
    assert (one[0].amount, none[0].amount) == (gb_seconds, 0)
    assert total(one) - total(none) == pytest.approx(
        gb_seconds * 0.0000166667 + 0.2e-6 + 3 * 0.025e-3 + 2 * 0.005e-3 + 20 * 0.0004e-3 + 8 * 0.625e-6 + 12 * 0.125e-6
    )
    assert {line.price for line in one[:-1]} < {
        member for member in vars(prices).values() if isinstance(member, prices.Price)
    }


@pytest.mark.parametrize(
    ("chosen", "prefix", "expected"), [(None, "", False), ("embedded", "", False), ("aws", "Test", True)]
)
def test_the_switch(monkeypatch, chosen, prefix, expected):
    monkeypatch.setenv(PREFIX_VARIABLE, prefix)
    monkeypatch.setenv(TARGET_VARIABLE, chosen) if chosen else monkeypatch.delenv(TARGET_VARIABLE, raising=False)
    assert in_an_account() is expected


@pytest.mark.parametrize(("chosen", "prefix"), [("AWS", "Test"), ("aws", "")])
def test_a_switch_that_could_affect_existing_stacks_is_refused(monkeypatch, chosen, prefix):
    monkeypatch.setenv(TARGET_VARIABLE, chosen)
    monkeypatch.setenv(PREFIX_VARIABLE, prefix)
    with pytest.raises(ValueError, match=TARGET_VARIABLE):
        in_an_account()


class Account:
    """A fake account with the information that is needed before a deployment."""

    endpoint = None
    region = "eu-west-1"
    account = "123456789012"

    def client(self, service):
        assert service == "sts"
        return SimpleNamespace(get_caller_identity=lambda: {"Account": "123456789012", "Arn": "arn:somebody"})


@pytest.fixture
def made(monkeypatch):
    """Record what would have been deployed."""
    made = []
    for name in (SITE_PROFILE_VARIABLE, SITE_REGION_VARIABLE):  # which `main` sets
        monkeypatch.setenv(name, "")
    monkeypatch.setattr(program, "account", Account)
    monkeypatch.setattr(program, "_where", lambda _connection, **_: "eu-west-1")
    monkeypatch.setattr(program, "_session", lambda *_: made.append("everything") or 0)
    return made


def test_a_script_agrees_by_an_option(made):
    assert (program.main(["--yes"]), made) == (0, ["everything"])


def test_nothing_is_made_above_the_cap(made, capsys):
    assert (program.main(["--yes", "--most-dollars", "0.01"]), made) == (2, [])
    assert "more than --most-dollars 0.01: nothing was made" in capsys.readouterr().err


@pytest.mark.parametrize(("typed", "code"), [("123456789012", 0), ("yes", 2), ("", 2)])
def test_a_person_types_the_accounts_number(made, monkeypatch, typed, code):
    monkeypatch.setattr("sys.stdin", SimpleNamespace(isatty=lambda: True))
    monkeypatch.setattr("builtins.input", lambda _question: typed)
    assert (program.main([]), bool(made)) == (code, code == 0)


SECOND = ["--site-profile", "ward", "--site-region", "eu-north-1"]


@pytest.mark.parametrize(
    ("account", "typed", "code"),
    [("111122223333", "111122223333", 0), ("111122223333", "123456789012", 2), ("123456789012", "123456789012", 2)],
)
def test_a_second_account_is_another_one_and_is_typed_too(made, monkeypatch, account, typed, code):
    answers = iter(["123456789012", typed])
    monkeypatch.setattr(program, "site_account", lambda: SimpleNamespace(account=account, account_and_region=str))
    monkeypatch.setattr("sys.stdin", SimpleNamespace(isatty=lambda: True))
    monkeypatch.setattr("builtins.input", lambda _question: next(answers))
    assert (program.main(SECOND), bool(made)) == (code, code == 0)


@pytest.mark.parametrize(
    ("config", "endpoint", "words"),
    [
        ("", "", "--site-profile is 'ward': The config profile (ward) could not be found"),
        ("[profile ward]", "http://127.0.0.1:1", "profile ward has no endpoint_url: expected both accounts on AWS"),
        ("[profile ward]\nendpoint_url = http://127.0.0.1:1", "", "profile ward has an endpoint_url"),
    ],
)
def test_an_unfit_profile_is_refused(made, monkeypatch, tmp_path, capsys, config, endpoint, words):
    (tmp_path / "config").write_text(config)
    monkeypatch.setenv("AWS_CONFIG_FILE", str(tmp_path / "config"))
    monkeypatch.setenv("AWS_SHARED_CREDENTIALS_FILE", str(tmp_path / "none"))
    monkeypatch.setenv("AWS_ENDPOINT_URL", endpoint)
    assert (program.main(["--yes", *SECOND]), made) == (2, [])
    assert words in capsys.readouterr().err


def test_a_profile_needs_its_region(made, capsys):
    with pytest.raises(SystemExit):
        program.main(["--yes", *SECOND[:2]])
    assert ("expected both, or neither" in capsys.readouterr().err, made) == (True, [])


def test_ctrl_c_is_no_agreement(made, monkeypatch, capsys):
    def interrupted(_question):
        raise KeyboardInterrupt

    monkeypatch.setattr("sys.stdin", SimpleNamespace(isatty=lambda: True))
    monkeypatch.setattr("builtins.input", interrupted)
    assert (program.main([]), made) == (2, [])
    assert "nothing was made" in capsys.readouterr().err


def test_without_a_terminal_there_is_no_confirmation(made, monkeypatch):
    monkeypatch.setattr("sys.stdin", SimpleNamespace(isatty=lambda: False))
    assert (program.main([]), made) == (2, [])


@pytest.mark.parametrize("prefix", ["", "Blue", "Test", "Test0123abc", "Test0123ABCD"])
def test_only_stacks_of_these_tests_are_deleted(made, prefix):
    assert (program.main(["--tear-down", prefix]), made) == (2, [])
