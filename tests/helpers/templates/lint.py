"""Check the synthesised templates and state machines with other tools: `python -m tests.helpers.templates.lint`,
in `make lint`.
"""

import json
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Final

import cfnlint.api
from cfnlint.config import ManualArgs

from edgetrain.deployment.targets import aws_target
from stacks.project import PROJECT
from tests.helpers.templates.assemblies import synthesise, synthesise_sites
from tests.helpers.templates.reading import CENTRAL, FEDERATED, SITES, Assembly

#: The default region, and one with fewer services.
REGIONS: Final = ("us-east-1", "eu-central-1")
#: Dependencies that CloudFormation would infer: the CDK writes all of them.
IGNORED: Final = ("W3005",)
#: This output repeats an import on purpose: commands find the keeper there, whichever stack or account has it.
REPEATED_IMPORT: Final = ("W6001", "Outputs", "ForCommands")
VALIDATOR: Final = PROJECT / "node_modules" / ".bin" / "asl-validator"
PSEUDO: Final = {"${AWS::Partition}": "aws", "${AWS::Region}": "us-east-1", "${AWS::AccountId}": "123456789012"}


def main() -> int:
    """Print the findings. Returns the exit code."""
    with tempfile.TemporaryDirectory() as folder:
        assembly = synthesise(aws_target("x86_64"), Path(folder))
        sites = synthesise_sites(Path(folder, "sites"))
        found = [*_of_templates(assembly), *_of_machines(assembly, (FEDERATED, CENTRAL), Path(folder))]
        found += [*_of_templates(sites), *_of_machines(sites, SITES, Path(folder))]
    for line in found:
        sys.stderr.write(f"{line}\n")
    if not found:
        sys.stdout.write("Templates and state machines: nothing wrong.\n")
    return 1 if found else 0


def _of_templates(assembly: Assembly) -> list[str]:
    config = ManualArgs(regions=list(REGIONS), ignore_checks=list(IGNORED))
    return [
        f"{path.name}: {match.rule.id} {match.message} ({'/'.join(map(str, match.path or ()))})"
        for path in sorted(assembly.folder.glob("*.template.json"))
        for match in cfnlint.api.lint(path.read_text(), config=config)
        if (match.rule.id, *(match.path or ())[:2]) != REPEATED_IMPORT
    ]


def _of_machines(assembly: Assembly, stacks: Sequence[str], folder: Path) -> list[str]:
    found = []
    for stack in stacks:
        text = json.dumps(assembly.definition(stack))
        for name, value in PSEUDO.items():
            text = text.replace(name, value)
        path = folder / f"{stack}.asl.json"
        path.write_text(text)
        command = [sys.executable, "-m", "edgetrain.common.application.node", str(VALIDATOR), "--json-path", str(path)]
        done = subprocess.run(command, cwd=PROJECT, capture_output=True, text=True, check=False)
        if done.returncode:
            found.append(f"{stack}: {done.stdout}{done.stderr}")
    return found


if __name__ == "__main__":
    sys.exit(main())
