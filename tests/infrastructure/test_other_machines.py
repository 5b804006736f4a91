"""The locked packages exist for macOS on Apple silicon and for Linux on arm64. uv asks the package index."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

from edgetrain.cli.doctor.machine import MIN_MACOS, PYTHON
from edgetrain.deployment.packaging.layers import WHEEL_LAYERS, kept_files, lock_file
from edgetrain.deployment.packaging.wheels import LOCKED
from edgetrain.deployment.uv import uv_command, uv_environment
from stacks.project import PROJECT

MAC = "aarch64-apple-darwin"
LINUX = "aarch64-manylinux_2_28"
#: It has no wheel for macOS, where its source is installed without a compiler.
FROM_SOURCE = {MAC: ("--no-binary", "awslambdaric"), LINUX: ()}
DEV_LOCK = PROJECT / "requirements" / "dev.lock"
PIN = re.compile(r"^[\w.-]+==\S+", re.MULTILINE)
#: A library in the load commands at the beginning of a binary for macOS.
LIBRARY = re.compile(rb"@[\w./]+/([\w.-]+\.dylib)")
MACHINES = pytest.mark.parametrize("platform", [MAC, LINUX])


def uv_pip(*words: str | Path, platform: str) -> str:
    machine = ("--python", sys.executable, "--python-platform", platform, "--python-version", PYTHON)
    done = subprocess.run(
        uv_command("pip", *map(str, words), *machine, *FROM_SOURCE[platform]),
        cwd=PROJECT,
        env={**uv_environment(), "MACOSX_DEPLOYMENT_TARGET": f"{MIN_MACOS[0]}.0"},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    return done.stdout


@MACHINES
@pytest.mark.parametrize("lock", ["dev", "device"])
def test_every_locked_package_has_a_wheel(platform: str, lock: str, tmp_path: Path) -> None:
    wanted = ("--requirement", DEV_LOCK.with_stem(lock))
    uv_pip("install", "--dry-run", *LOCKED, "--target", tmp_path, *wanted, platform=platform)


@MACHINES
def test_a_plain_installation_resolves_to_the_whole_product_at_locked_versions(platform: str) -> None:
    words = ("compile", "pyproject.toml", "--constraint", DEV_LOCK, "--only-binary", ":all:")
    pins = set(PIN.findall(uv_pip(*words, platform=platform)))
    assert pins <= set(PIN.findall(DEV_LOCK.read_text()))
    assert {"tensorflow", "aws-cdk-lib", "moto", "awslambdaric"} <= {pin.partition("==")[0] for pin in pins}


@pytest.mark.parametrize("layer", WHEEL_LAYERS)
def test_a_layer_for_a_mac_has_its_parts_and_the_libraries_that_they_load(layer: str, tmp_path: Path) -> None:
    uv_pip("install", *LOCKED, "--target", tmp_path, "--requirement", lock_file(PROJECT, layer), platform=MAC)
    files = {path.relative_to(tmp_path).as_posix() for path in tmp_path.rglob("*") if path.is_file()}
    kept = kept_files(layer, files)
    dropped = {Path(name).name for name in files - kept}
    binaries = [name for name in kept if name.endswith((".so", ".dylib"))]
    assert binaries
    for name in binaries:
        with (tmp_path / name).open("rb") as binary:
            loaded = {found.decode() for found in LIBRARY.findall(binary.read(2**16))}
        assert not loaded & dropped, name
