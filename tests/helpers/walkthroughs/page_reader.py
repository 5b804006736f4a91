"""Execute a tutorial's own code blocks, in order, in an empty folder."""

import os
import shlex
import subprocess
import sys
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from tests.helpers.cloud.shell import Shell
from tests.helpers.forks.commands import forked_edgetrain
from tests.helpers.project import ROOT
from tools.examples import BLOCK, commands, section_of

TUTORIALS = ROOT / "docs" / "tutorials"
#: Timeout in seconds, far above the duration of any command.
PATIENCE_SECONDS = 600


@dataclass(frozen=True)
class Reader:
    """Executes one page in `folder`, or only the page's section with the heading `section`."""

    page: Path
    folder: Path
    environment: dict[str, str]
    patience: int = PATIENCE_SECONDS
    section: str | None = None

    @classmethod
    def of(
        cls, page: str, folder: Path, data_dir: Path, python: str = sys.executable, *, section: str | None = None
    ) -> "Reader":
        """Return a reader for a page of docs/tutorials, with the programs of `python` on the PATH and the cloud
        of `data_dir`.
        """
        programs = folder / "bin"
        programs.mkdir()
        edgetrain = forked_edgetrain() if python == sys.executable else (python, "-m", "edgetrain.cli")
        for name, words in {"python": [python], "edgetrain": edgetrain, "pip": [python, "-m", "pip"]}.items():
            (programs / name).write_text(f'#!/bin/sh\nexec {shlex.join(words)} "$@"\n')
            (programs / name).chmod(0o755)
        path = os.pathsep.join([str(programs), os.environ["PATH"]])
        environment = {**Shell(data_dir).environment(), "PATH": path, "PYTHONPATH": str(ROOT)}
        (folder / "work").mkdir()
        return cls(TUTORIALS / page, folder / "work", environment, section=section)

    @property
    def text(self) -> str:
        """The Markdown that this reader follows."""
        return section_of(self.page.read_text(), self.section)

    def follow(
        self,
        *,
        left_out: tuple[str, ...] = (),
        instead: dict[str, str] | None = None,
        after: dict[str, Callable[[str], None]] | None = None,
    ) -> dict[str, str]:
        """Execute all commands, and return the output of each: standard output, then standard error.

        Commands that begin with one of `left_out` are skipped, and `instead` replaces parts of commands.
        `after` has the steps that are no commands, by the command that they follow; each gets that command's output.
        """
        printed = {}
        for block in BLOCK.finditer(self.text):
            if block["kind"] == "python":
                (self.folder / block["file"]).write_text(block["text"])
                continue
            for command in commands(block["text"]):
                if f"{command} ".startswith(left_out):
                    continue
                typed = command
                for part, other in (instead or {}).items():
                    typed = typed.replace(part, other)
                printed[command] = self.run(typed)
                if after and command in after:
                    after[command](printed[command])
        return printed

    def run(self, command: str) -> str:
        done = subprocess.run(
            ["sh", "-c", command],
            cwd=self.folder,
            env=self.environment,
            capture_output=True,
            text=True,
            timeout=self.patience,
        )
        assert done.returncode == 0, f"{command}: exit code {done.returncode}\n{done.stdout}\n{done.stderr}"
        return done.stdout + done.stderr
