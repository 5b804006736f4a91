"""A second application in an account differs from the first one only by its prefix."""

import json
import re
from pathlib import Path

import pytest

from edgetrain.deployment.naming import PREFIX_VARIABLE
from edgetrain.deployment.targets import aws_target
from edgetrain.errors import UsageError
from stacks.application import make_app, read_stack_prefix
from stacks.checks import check_assembly
from tests.helpers.templates.assemblies import synthesise
from tests.helpers.templates.reading import STACKS, Assembly, read_tags

TAG = "edgetrain:deployment"
LONGEST = "Blue-Green-2"
#: Names that the CDK derives from the stack's name: those of a distribution's origins,
#: and of the permissions of the API, an authoriser and a rule.
ORIGIN = re.compile(
    r"(?:BlueGreen2)?(EdgetrainEdge(?:SiteDistributionOrigin\d|HttpApi(?:Device)?)|Edgetrain[A-Za-z]+?Function)"
    r"[0-9A-F]{8}(?:(?:Permission)?[0-9A-F]{8})?"
)


def test_the_stacks_are_called_otherwise_and_nothing_else(aws: Assembly, tmp_path: Path) -> None:
    prefixed = synthesise(aws_target("x86_64"), tmp_path, prefix=LONGEST)
    for stack in STACKS:
        written = (prefixed.folder / f"{LONGEST}{stack}.template.json").read_text()
        assert not any(f"{other}:" in written.replace(LONGEST + other, "") for other in STACKS)  # only its own exports
        setting = f'"{PREFIX_VARIABLE}={LONGEST} edgetrain setup'  # the next step finds these stacks
        assert '"edgetrain setup' not in written
        without = (
            written.replace(setting, '"edgetrain setup').replace(LONGEST, ""),
            json.dumps(aws.raw_template(stack)),
        )
        one, other = (json.loads(ORIGIN.sub(r"\1", template_text)) for template_text in without)
        for resource in (*one["Resources"].values(), *other["Resources"].values()):
            resource.get("DependsOn", []).sort()  # the CDK has sorted them with the prefix
        assert one == other
    assert read_tags(prefixed) == {LONGEST + stack: {TAG: f"{LONGEST}Edgetrain"} for stack in STACKS}
    assert read_tags(aws) == {stack: {TAG: "Edgetrain"} for stack in STACKS}
    check_assembly(prefixed.folder)  # names that are derived from a stack's name are still short enough


@pytest.mark.parametrize(
    ("context", "variable", "expected"),
    [(None, "", ""), (None, "Blue", "Blue"), ("Green", "Blue", "Green"), ("", "Blue", "")],
)
def test_the_context_is_stronger_than_the_environment(
    context: str | None, variable: str, expected: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(PREFIX_VARIABLE, variable)
    assert read_stack_prefix(make_app(context={} if context is None else {"prefix": context})) == expected


def test_a_prefix_that_no_stack_may_have(monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(UsageError, match=r"^prefix is 'a/b': expected a letter"):
        read_stack_prefix(make_app(context={"prefix": "a/b"}))
