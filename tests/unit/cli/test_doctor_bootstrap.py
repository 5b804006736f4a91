"""The doctor judges a bootstrap as the CDK does, and lets `edgetrain deploy` bootstrap only an account
that has none.
"""

import json
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from botocore.exceptions import ClientError

from edgetrain.cli.deploying.plan import Plan
from edgetrain.cli.doctor import bootstrap
from edgetrain.cli.doctor.bootstrap import BOUNDARY_KEY, QUALIFIER_KEY

USUAL = "/cdk-bootstrap/hnb659fds/version"
OWN = "/cdk-bootstrap/acme/version"
BOUNDARY = "arn:aws:iam::1:policy/teams/Limits"
VERSION_OUTPUT = [{"OutputKey": "BootstrapVersion"}]


def refuse(code: str) -> ClientError:
    return ClientError({"Error": {"Code": code, "Message": "no"}}, "Call")


def stack(name: str, status: str = "CREATE_COMPLETE", **more: Any) -> dict[str, Any]:
    return {"StackName": name, "StackStatus": status, **more}


class Account:
    """A connection, and its client for any service. All parameters are encrypted."""

    account = "1"
    is_local = False

    def __init__(self, parameters=None, stacks=(), boundary=None, denied=()) -> None:
        self.parameters = parameters or {}
        self.stacks = stacks
        self.boundary = boundary
        self.denied = denied

    def client(self, service: str) -> "Account":
        return self

    def resolve(self) -> Any:
        return SimpleNamespace(region="eu-west-1")

    def get_parameter(self, **asked: Any) -> Any:
        if asked["Name"] not in self.parameters:
            raise refuse("ParameterNotFound")
        return {"Parameter": {"Value": self.parameters[asked["Name"]] if asked.get("WithDecryption") else "AQIC"}}

    def get_paginator(self, call: str) -> Any:
        if call in self.denied:
            raise refuse("AccessDenied")
        last = {"Parameters": [{"Name": name} for name in self.parameters], "Stacks": self.stacks}
        return SimpleNamespace(paginate=lambda **_: [{"Parameters": [], "Stacks": []}, last])

    def get_role(self, **asked: str) -> Any:
        if "get_role" in self.denied:
            raise refuse("AccessDenied")
        (parameter,) = self.parameters
        assert asked["RoleName"] == f"cdk-{parameter.split('/')[2]}-cfn-exec-role-1-eu-west-1"
        return {"Role": {"PermissionsBoundary": {"PermissionsBoundaryArn": self.boundary}} if self.boundary else {}}


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return the application's folder, which is also the user's home."""
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setattr(bootstrap, "application_dir", lambda: tmp_path)
    return tmp_path


def check(account: Any, qualifier: str | None = None) -> list[str]:
    return [f"{one.level} {one.what}: {one.found}: {one.do}" for one in bootstrap.check_bootstrap(account, qualifier)]


@pytest.mark.parametrize("stacks", [[], [stack("Shop")], [stack("CDKToolkit", "ROLLBACK_COMPLETE")]])
def test_an_account_without_any_is_bootstrapped(stacks) -> None:
    (line,) = check(Account(stacks=stacks))
    assert line.startswith("fail bootstrap: this account and region are not bootstrapped")


def test_the_embedded_clouds_part_of_the_stack_is_completed() -> None:
    account = Account(stacks=[stack("CDKToolkit")])
    account.is_local = True
    assert check(account)[0].startswith("fail bootstrap:")


@pytest.mark.parametrize(
    ("account", "settings", "words"),
    [
        (Account({OWN: "30"}), {}, f'add "{QUALIFIER_KEY}": "acme"'),
        (Account({USUAL: "30"}), {"context": {QUALIFIER_KEY: "acme"}}, f"{OWN} does not exist"),
        (Account({USUAL: "5"}), {}, "version 5: expected 6"),
        (Account({USUAL: "new"}), {}, "version new: expected 6"),
        (Account(stacks=[stack("CDKToolkit")]), {}, "the stack CDKToolkit is a bootstrap"),
        (Account(stacks=[stack("StackSet-cdk-1", Outputs=VERSION_OUTPUT)]), {}, "the stack StackSet-cdk-1 is"),
        (Account(stacks=[stack("Tools")]), {"toolkitStackName": "Tools"}, "the stack Tools is a bootstrap"),
        (Account(), {"toolkitStackName": "Tools"}, "as your organisation does"),
        (Account(), {"context": {QUALIFIER_KEY: "acme"}}, "as your organisation does"),
        (Account(), {"context": {BOUNDARY_KEY: {"name": "Limits"}}}, "as your organisation does"),
        (Account(denied=["describe_stacks"]), {}, "other bootstraps cannot be listed"),
        (Account(denied=["get_parameters_by_path"]), {}, "other bootstraps cannot be listed"),
        (Account(), [], "cdk.json is not a JSON object"),
    ],
)
def test_an_own_bootstrap_is_neither_overwritten_nor_duplicated(folder, account, settings, words) -> None:
    (folder / "cdk.json").write_text(json.dumps(settings))
    (line,) = check(account)
    assert line.startswith("fail own bootstrap:")
    assert words in line


def test_any_stack_may_have_made_the_parameter() -> None:
    assert check(Account({USUAL: "6"}, denied=["describe_stacks"])) == ["ok bootstrap: version 6: "]


def test_the_qualifier_comes_from_where_the_cdk_takes_it(folder) -> None:
    for name, file in (("user", ".cdk.json"), ("lookup", "cdk.context.json"), ("project", "cdk.json")):
        context = {QUALIFIER_KEY: name}
        (folder / file).write_text(json.dumps(context if name == "lookup" else {"context": context}))
        assert check(Account({f"/cdk-bootstrap/{name}/version": "30"})) == [f"ok bootstrap: version 30 of {name}: "]
    plan = Plan(stacks=(), settings={QUALIFIER_KEY: "acme"}, last_settings={}, is_new=True)
    assert check(Account({OWN: "30"}), plan.list_needs().qualifier) == ["ok bootstrap: version 30 of acme: "]


def test_a_boundary_that_the_roles_would_lack_is_named(folder) -> None:
    account = Account({USUAL: "30"}, boundary=BOUNDARY)
    _, line = check(account)
    assert line.startswith("warn permissions boundary:")
    assert f'add "{BOUNDARY_KEY}": {{"name": "teams/Limits"}}' in line
    assert "unknown, because the role" in check(Account({USUAL: "30"}, denied=["get_role"]))[1]
    (folder / "cdk.json").write_text(json.dumps({"context": {BOUNDARY_KEY: {"name": "teams/Limits"}}}))
    assert check(account)[1].startswith("ok permissions boundary: teams/Limits")
