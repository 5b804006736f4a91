"""Run the CDK's command line against an embedded cloud."""

import os
import shlex
import shutil
import subprocess
import sys
from collections.abc import Mapping
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

from edgetrain.cli.doctor.account import Wanted, of_the_account
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.federation import connect
from edgetrain.cloud.findings import Finding
from edgetrain.cloud.logs import LogReader, choose, log_groups
from edgetrain.deployment.process import RunningCloud
from edgetrain.importing.tasks.programs import upload_program
from edgetrain.tasks.compiler.building import load_or_build
from edgetrain.tasks.registry import get_task
from tests.helpers.cloud.player import MODEL, TASK, Player
from tests.helpers.cloud.session import Cloud
from tests.helpers.project import ROOT

CDK = ROOT / "node_modules" / ".bin" / "cdk"
#: The sources of the application. It uses no other files of a checkout.
COPIED = (
    "app.py",
    "cdk.json",
    "package.json",
    "package-lock.json",
    "LICENSE",
    "edgetrain",
    "lambdas",
    "requirements",
    "stacks",
    "training_jobs",
)
#: A change of a handler, and its visible effect.
CHANGED = "the changed code runs"
OTHERS = ("AWS_PROFILE", "AWS_ENDPOINT_URL", "EDGETRAIN_TARGET", "EDGETRAIN_DATA_DIR")


@dataclass(frozen=True)
class Deployer:
    """A checkout that is deployed with the CDK's command line."""

    running: RunningCloud
    folder: Path

    @cached_property
    def environment(self) -> Mapping[str, str]:
        """The environment after `eval "$(edgetrain env)"`, with a fake Docker that records calls and fails."""
        data_dir = shlex.quote(str(self.running.data_dir))
        command = f'eval "$({sys.executable} -m edgetrain.cli env --data-dir {data_dir})" && env -0'
        kept = {name: value for name, value in os.environ.items() if name not in OTHERS}
        output = subprocess.run(["bash", "-c", command], cwd=ROOT, env=kept, capture_output=True, check=True).stdout
        settings = dict(entry.split("=", 1) for entry in output.decode().split("\0") if entry)
        return {**settings, "CDK_DOCKER": str(self.docker), "CI": "true"}

    @property
    def docker(self) -> Path:
        return self.folder.parent / "docker"

    def check_out(self) -> None:
        """Copy this checkout, with its environment, packages and cached layers."""
        self.folder.mkdir()
        for name in COPIED:
            source = ROOT / name
            copied = self.folder / name
            if source.is_dir():
                shutil.copytree(source, copied, ignore=shutil.ignore_patterns("__pycache__"))
            else:
                shutil.copy(source, copied)
        (self.folder / "build").symlink_to(ROOT / "build")
        (self.folder / "node_modules").symlink_to(ROOT / "node_modules")
        (self.folder / ".venv").symlink_to(sys.prefix)
        self.docker.write_text(f'#!/bin/sh\necho "$@" >> {self.docker}-was-asked\nexit 1\n')
        self.docker.chmod(0o755)

    def change(self) -> None:
        """Add a line to a handler."""
        with (self.folder / "lambdas" / "federated" / "start_run" / "handler.py").open("a") as handler:
            handler.write(f'\nprint("{CHANGED}")\n')

    def cdk(self, *words: str) -> str:
        """Run `cdk WORD...`, and return its output. It must succeed."""
        command = [sys.executable, "-m", "edgetrain.common.application.node", "-C", str(self.folder), str(CDK), *words]
        ended = subprocess.run(
            command, cwd=ROOT, env=self.environment, capture_output=True, text=True, check=False, timeout=300
        )
        assert ended.returncode == 0, ended.stdout + ended.stderr
        return ended.stdout + ended.stderr

    @property
    def connection(self) -> Connection:
        return Connection.embedded(self.running.endpoint)

    def doctor(self) -> dict[str, Finding]:
        """Return the findings of `edgetrain doctor --target aws`, as in any account."""
        return {finding.what: finding for finding in of_the_account(self.connection, Wanted())}

    def player(self) -> Player:
        """Return a player for the application as it is now deployed, with data and a program."""
        data_dir = self.running.data_dir
        player = Player(Cloud(self.connection, data_dir, connect(self.connection), data_dir / "none-are-kept"))
        built = load_or_build(get_task(TASK), MODEL)
        upload_program(player.federation.models, TASK, built.program_id, built.files)
        player.data(clients=3, seed=1)
        return player

    def logged(self) -> bool:
        """Return whether the changed code has written its log line."""
        groups = choose(log_groups(self.connection), "StartRun")
        return any(
            CHANGED in line.message for line in LogReader(self.connection.client("logs"), groups, since=0).read()
        )
