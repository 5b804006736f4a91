"""A synthesis takes the kept settings of its own deployment, and no others.
tests/infrastructure has the CDK's command line.
"""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from edgetrain.deployment.kept_settings import Destination, keep_settings
from edgetrain.errors import UsageError
from stacks import kept_settings

HERE = Destination(account="111111111111", region="eu-west-1", prefix="", target="aws")
KEPT = {"second_factor": "required", "encryption": "kms"}
ELSEWHERE = {
    "account": replace(HERE, account="222222222222"),
    "region": replace(HERE, region="eu-north-1"),
    "prefix": replace(HERE, prefix="Blue"),
    "target": replace(HERE, target="host"),
}


@pytest.fixture(autouse=True)
def _signed_in(monkeypatch):
    for name in ("AWS_REGION", "AWS_DEFAULT_REGION", "EDGETRAIN_DEPLOYING"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("CDK_CONTEXT_JSON", "{}")
    monkeypatch.setenv("CDK_DEFAULT_ACCOUNT", HERE.account)
    monkeypatch.setenv("CDK_DEFAULT_REGION", HERE.region)


def apply(context):
    """Return what is added to the context."""
    added = {}
    node = SimpleNamespace(get_all_context=lambda: context, set_context=added.__setitem__)
    kept_settings.apply_kept_settings(node, target="aws", prefix="")
    return added


def test_it_takes_its_own_entry_and_says_so_in_one_line(capsys):
    assert apply({HERE.key: KEPT} | {one.key: {"cloudfront": "no"} for one in ELSEWHERE.values()}) == KEPT
    (line,) = capsys.readouterr().err.splitlines()
    assert line.endswith("for account 111111111111, region eu-west-1: second_factor=required, encryption=kms")


@pytest.mark.parametrize("difference", ELSEWHERE)
def test_another_deployment_gets_none_of_them(difference, capsys):
    assert apply({ELSEWHERE[difference].key: KEPT}) == {}
    assert ("has no settings for this deployment" in capsys.readouterr().err) == (difference != "target")


@pytest.mark.parametrize(("given", "said"), [("optional", "second_factor=optional"), ("", "at its default")])
def test_a_given_value_wins_and_is_named(given, said, capsys):
    assert apply({HERE.key: KEPT, "second_factor": given}) == {"encryption": "kms"}
    assert f"{said} (in place of required)" in capsys.readouterr().err


def test_a_key_of_the_cdk_is_kept_like_a_setting():
    entry = {"@aws-cdk/core:bootstrapQualifier": "ours"}
    assert apply({HERE.key: entry}) == entry


def test_null_in_cdk_json_restores_the_default(monkeypatch):
    monkeypatch.setattr(kept_settings, "read_project_context", lambda: {"encryption": None})
    assert apply({HERE.key: KEPT}) == {"second_factor": "required"}


def test_edgetrain_deploy_does_not_use_them(monkeypatch):
    monkeypatch.setenv("EDGETRAIN_DEPLOYING", "yes")
    assert apply({HERE.key: KEPT}) == {}


def test_the_file_is_read_only_if_nobody_passes_a_context(monkeypatch, tmp_path):
    keep_settings(tmp_path, HERE, KEPT)
    monkeypatch.setattr(kept_settings, "PROJECT", tmp_path)
    assert apply({}) == {}  # as in `edgetrain up`
    monkeypatch.delenv("CDK_CONTEXT_JSON")
    assert apply({}) == KEPT


@pytest.mark.parametrize(
    ("region", "chosen", "others", "expected"),
    [
        ("eu-west-1", True, ["region", "prefix", "target"], KEPT),
        ("us-east-1", False, ["prefix", "target"], KEPT),
        ("us-east-1", True, [], {}),
        ("us-west-2", False, [], {}),
    ],
)
def test_without_credentials_it_takes_the_only_entry_that_fits(monkeypatch, region, chosen, others, expected):
    monkeypatch.delenv("CDK_DEFAULT_ACCOUNT")
    monkeypatch.setenv("CDK_DEFAULT_REGION", region)
    if chosen:
        monkeypatch.setenv("AWS_REGION", region)
    assert apply({HERE.key: KEPT} | {ELSEWHERE[name].key: {"cloudfront": "no"} for name in others}) == expected


def test_without_credentials_it_does_not_guess(monkeypatch):
    monkeypatch.delenv("CDK_DEFAULT_ACCOUNT")
    with pytest.raises(UsageError, match=r"account 111111111111.* and for account 222222222222.*CDK_DEFAULT_ACCOUNT"):
        apply({HERE.key: KEPT, ELSEWHERE["account"].key: {}})


@pytest.mark.parametrize(
    ("entry", "cause"),
    [("kms", "not an object"), ({"serve": ["a"]}, "a text for each"), ({"hue": "red"}, "hue"), ({"site": "x"}, "site")],
)
def test_a_damaged_entry_is_refused(entry, cause):
    with pytest.raises(UsageError, match=f"in cdk.context.json .*{cause}.*run `edgetrain deploy`"):
        apply({HERE.key: entry})
