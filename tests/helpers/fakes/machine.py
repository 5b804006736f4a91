"""A machine for the scripts in `.ci/`. Its programs install and build nothing: they record their calls."""

import shutil
import subprocess
from collections.abc import Collection
from dataclasses import dataclass
from pathlib import Path

from tests.helpers.project import ROOT

SCRIPTS = ROOT / ".ci"
REAL = ("bash", "dirname", "env")
RECORDING = (
    *("apt-get", "sudo", "micromamba", "make", "git", "curl", "gcc", "chromium", "qemu-aarch64-static", "debootstrap"),
    *("firefox-esr", "WebKitWebDriver", "Xvfb", "actionlint", "shellcheck", "npm"),
)


@dataclass(frozen=True)
class Done:
    code: int
    errors: str
    calls: list[str]


@dataclass(frozen=True)
class Machine:
    folder: Path
    system: str = "Linux"
    user_id: int = 0
    without: Collection[str] = ()
    node: str = "v26.0.0"
    #: The target for which `make` fails.
    failing: str = ""

    def run(self, script: str, *words: str) -> Done:
        """Run a copy of a script, which finds only this machine's programs."""
        programs = self.folder / "bin"
        log = self.folder / "calls"
        programs.mkdir()
        log.touch()
        for name in REAL:
            (programs / name).symlink_to(shutil.which(name))
        bodies = {name: f'echo {name} "$@" >>"$LOG"' for name in RECORDING if name not in self.without}
        bodies |= {"uname": f"echo {self.system}", "id": f"echo {self.user_id}"}
        runtimes = {"python3": "", "python3.14": "", "node": f"echo {self.node}"}
        bodies |= {name: body for name, body in runtimes.items() if name not in self.without}
        if self.system == "Linux" and "make" in bodies:
            bodies["make"] += "; echo '  -O[TYPE], --output-sync[=TYPE]'"
        if "make" in bodies:
            bodies["make"] += '; echo "$PYTHON $PATH" >"$LOG.make"'
        if self.failing:
            bodies["make"] += f'; [ "$*" != {self.failing} ]'
        for name, body in bodies.items():
            (programs / name).write_text(f"#!/bin/sh\n{body}\n")
            (programs / name).chmod(0o755)
        shutil.copy(ROOT / ".python-version", self.folder)
        command = [shutil.copytree(SCRIPTS, self.folder / ".ci") / script, *words]
        variables = {"PATH": str(programs), "SYSTEM_PROGRAMS": str(programs), "LOG": str(log)}
        done = subprocess.run(command, env=variables, capture_output=True, text=True, check=False)
        return Done(done.returncode, done.stderr, log.read_text().splitlines())
