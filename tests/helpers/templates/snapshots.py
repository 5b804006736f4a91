"""Turn templates into snapshots, and write them."""

import json
import re
import tempfile
from pathlib import Path
from typing import Any

from edgetrain.deployment.targets import aws_target
from tests.helpers.templates.assemblies import synthesise, synthesise_sites
from tests.helpers.templates.reading import SITES, SNAPSHOTS, STACKS, Assembly

ASSET = re.compile(r"\b[0-9a-f]{64}(?=\.zip$|\.gz$)|(?<=:)[0-9a-f]{64}$")


def masked(value: Any) -> Any:
    match value:
        case dict():
            return {name: masked(member) for name, member in value.items()}
        case list():
            return [masked(element) for element in value]
        case str():
            return ASSET.sub("<asset>", value)
        case _:
            return value


def snapshot(assembly: Assembly, stack: str) -> str:
    template = masked(assembly.raw_template(stack))
    for resource in template["Resources"].values():
        if resource["Type"] == "AWS::StepFunctions::StateMachine":
            resource["Properties"]["DefinitionString"] = masked(assembly.definition(stack))
    return json.dumps(template, indent=2) + "\n"


def write() -> None:
    """Synthesise all stacks, and replace the snapshots."""
    with tempfile.TemporaryDirectory() as name:
        application = synthesise(aws_target("x86_64"), Path(name, "aws"))
        sites = synthesise_sites(Path(name, "sites"))
        texts = {stack: snapshot(sites if stack in SITES else application, stack) for stack in (*STACKS, *SITES)}
    for file in SNAPSHOTS.glob("*.json"):
        if file.stem not in texts:
            file.unlink()
    for stack, text in texts.items():
        (SNAPSHOTS / f"{stack}.json").write_text(text)
