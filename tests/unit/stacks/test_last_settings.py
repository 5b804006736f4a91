"""A synthesis takes the deployed settings, or names those that it cannot know.
tests/walkthroughs/test_settings.py has the CDK's command line.
"""

from types import SimpleNamespace

import pytest
from botocore.exceptions import NoCredentialsError

from edgetrain.cloud import deployed_settings
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.deployed_settings import PROTECTIVE
from stacks import last_settings

LAST = {"second_factor": "required", "cloudfront": "no"}


@pytest.fixture(autouse=True)
def _signed_in(monkeypatch):
    monkeypatch.delenv("EDGETRAIN_DEPLOYING", raising=False)
    monkeypatch.setenv("CDK_CLI_VERSION", "2")
    monkeypatch.setenv("CDK_DEFAULT_ACCOUNT", "111111111111")
    monkeypatch.setenv("CDK_DEFAULT_REGION", "eu-west-1")
    monkeypatch.setattr(Connection, "account", "111111111111")
    deployed = {("eu-west-1", "Blue"): LAST}
    monkeypatch.setattr(deployed_settings, "read_settings", lambda cloud, prefix: deployed[cloud.region, prefix])


def keep(**context):
    """Return what is added to the context, and the unknown settings."""
    added = {}
    node = SimpleNamespace(get_all_context=lambda: context, set_context=added.__setitem__)
    return added, last_settings.keep_last_settings(node, "Blue")


def test_omitted_settings_stay_and_are_named(capsys):
    assert keep() == (LAST, [])
    assert "stay: cloudfront=no, second_factor=required." in capsys.readouterr().err
    assert keep(second_factor="") == ({"cloudfront": "no"}, [])


def test_the_setting_retrain_is_dropped_with_its_remedy(monkeypatch, capsys):
    last = LAST | {"retrain": "cron(0 3 ? * SUN *)", "retrain_feedback": "20"}
    monkeypatch.setattr(deployed_settings, "read_settings", lambda *_: last)
    assert keep() == (LAST, [])
    assert "`edgetrain schedule detection --central --min-feedback 20 --every 7d " in capsys.readouterr().err


def test_null_in_cdk_json_restores_the_default(monkeypatch):
    monkeypatch.setattr(last_settings, "read_project_context", lambda: {"cloudfront": None})
    assert keep() == ({"second_factor": "required"}, [])


def test_edgetrains_commands_pass_all_settings_themselves(monkeypatch):
    monkeypatch.setenv("EDGETRAIN_DEPLOYING", "yes")
    assert keep() == ({}, [])


@pytest.mark.parametrize("missing", ["CDK_DEFAULT_ACCOUNT", "CDK_CLI_VERSION"])
def test_without_the_cdks_credentials_nothing_is_asked(monkeypatch, missing):
    monkeypatch.delenv(missing)
    monkeypatch.setattr(Connection, "account", property(pytest.fail))
    assert keep(encryption="kms") == ({}, sorted(PROTECTIVE - {"encryption"}))
    assert keep(**dict.fromkeys(PROTECTIVE, "")) == ({}, [])


def test_the_settings_of_another_account_are_not_taken(monkeypatch, capsys):
    monkeypatch.setenv("CDK_DEFAULT_ACCOUNT", "222222222222")
    assert keep() == ({}, sorted(PROTECTIVE))
    assert "AWS_PROFILE in place of --profile" in capsys.readouterr().err


def test_a_failure_is_not_taken_for_an_empty_account(monkeypatch, capsys):
    def fail(*_):
        raise NoCredentialsError

    monkeypatch.setattr(deployed_settings, "read_settings", fail)
    assert keep() == ({}, sorted(PROTECTIVE))
    assert "Unable to locate credentials" in capsys.readouterr().err
