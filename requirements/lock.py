"""Makes all lock files again: `make lock`, or `python -m requirements.lock`.

Lock files hold versions and hashes and no addresses: where packages come from is the machine's own setting.
`layer-wheels.json` records which wheels the locked layers are on AWS, so that a test can read their tags.
"""

import json
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any, Final

from edgetrain.deployment import uv
from edgetrain.deployment.packaging.layers import WHEEL_LAYERS, lock_file
from edgetrain.deployment.packaging.wheels import pip_install
from edgetrain.deployment.targets import ARCHITECTURES, aws_target
from stacks.project import PROJECT

HERE: Final = PROJECT / "requirements"
DEV_LOCK: Final = HERE / "dev.lock"
#: What no lock may hold, and why.
CONSTRAINTS: Final = HERE / "constraints.txt"
#: What only the whole product needs, although a package of the other locks requires it.
EXCLUDED: Final = HERE / "excluded.txt"
#: What the image's targets install (training_jobs/Dockerfile),
#: and a device that is no larger than it has to be (docs/devices.md).
OTHER_LOCKS: Final = ("serve", "site", "train", "train-gpu", "device")
COMPILE: Final = (
    *("pip", "compile", "--quiet", "--universal", "--python-version", "3.14", "--generate-hashes"),
    *("--no-emit-index-url", "--no-emit-find-links", "--no-annotate", "--no-header"),
)


def main() -> int:
    """Write every lock file, and what the layers' locks mean on AWS."""
    compile_lock(DEV_LOCK, "--constraint", str(CONSTRAINTS), "pyproject.toml", "--extra", "dev")
    locks = {lock_file(PROJECT, layer): [] if whole else ["--no-deps"] for layer, whole in WHEEL_LAYERS.items()}
    locks |= {HERE / f"{target}.lock": ["--excludes", str(EXCLUDED)] for target in OTHER_LOCKS}
    # Owners install this one without --no-deps, for which pip wants every dependency.
    locks[HERE / "device.lock"] = []
    locks |= {HERE / f"{part}.lock": ["--no-deps"] for part in ("judges", "accuracy")}
    for lock, more in locks.items():
        # The versions of the environment that the tests run in.
        compile_lock(lock, "--constraint", str(DEV_LOCK), str(lock.with_suffix(".in")), *more)
    product = HERE / "product.lock"
    compile_lock(product, "--constraint", str(DEV_LOCK), "pyproject.toml", str(product.with_suffix(".in")))
    wheels = {architecture: aws_wheels(architecture) for architecture in ARCHITECTURES}
    (HERE / "layer-wheels.json").write_text(json.dumps(wheels, indent=2) + "\n")
    run([sys.executable, "-m", "edgetrain.common.application.node", "npm", "install", "--package-lock-only"])
    return 0


def compile_lock(lock: Path, *arguments: str) -> None:
    """Let uv write `lock`; versions that it has already stay where they fit."""
    run(uv.uv_command(*COMPILE, *arguments, "--output-file", str(lock)), env=uv.uv_environment())


def aws_wheels(architecture: Any) -> dict[str, str]:
    """The wheels (file name -> SHA-256) that pip takes for Lambda on `architecture`."""
    found = {}
    for layer in WHEEL_LAYERS:
        with tempfile.TemporaryDirectory() as folder:
            report = Path(folder) / "report.json"
            command = pip_install(lock_file(PROJECT, layer), aws_target(architecture), Path(folder) / "site")
            run([*command, "--dry-run", "--ignore-installed", "--report", str(report)])
            for entry in json.loads(report.read_text())["install"]:
                source = entry["download_info"]
                found[source["url"].rsplit("/", 1)[-1]] = source["archive_info"]["hashes"]["sha256"]
    return dict(sorted(found.items()))


def run(command: list[str], **settings: Any) -> None:
    """Run in the project's folder; a failure ends us with its exit code."""
    done = subprocess.run(command, cwd=PROJECT, check=False, **settings)
    if done.returncode:
        sys.exit(done.returncode)


if __name__ == "__main__":
    sys.exit(main())
