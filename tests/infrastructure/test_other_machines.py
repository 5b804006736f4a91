"""The locked packages exist for macOS on Apple silicon and for Linux on arm64. uv asks the package index."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

from edgetrain.cli.doctor.machine import OLDEST_MACOS, PYTHONS
from edgetrain.deployment.packaging.layers import RUNTIME_PARTS, lock_file, slim
from edgetrain.deployment.packaging.wheels import LOCKED
from edgetrain.deployment.uv import uv_command, uv_environment
from stacks.project import PROJECT

MAC, LINUX = "aarch64-apple-darwin", "aarch64-manylinux_2_28"
#: It has no wheel for macOS, where its source is installed without a compiler.
FROM_SOURCE = {MAC: ("--no-binary", "awslambdaric"), LINUX: ()}
DEV_LOCK = PROJECT / "requirements" / "dev.lock"
PIN = re.compile(r"^[\w.-]+==\S+", re.MULTILINE)
MACHINES = pytest.mark.parametrize("platform", [MAC, LINUX])


def uv_pip(*words: str | Path, platform: str, minor: int = PYTHONS[-1]) -> str:
    machine = ("--python", sys.executable, "--python-platform", platform, "--python-version", f"3.{minor}")
    done = subprocess.run(
        uv_command("pip", *map(str, words), *machine, *FROM_SOURCE[platform]),
        cwd=PROJECT,
        env={**uv_environment(), "MACOSX_DEPLOYMENT_TARGET": f"{OLDEST_MACOS[0]}.0"},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    return done.stdout


@MACHINES
@pytest.mark.parametrize("minor", PYTHONS)
@pytest.mark.parametrize("lock", ["dev", "device"])
def test_every_locked_package_has_a_wheel(platform: str, minor: int, lock: str, tmp_path: Path) -> None:
    wanted = ("--requirement", DEV_LOCK.with_stem(lock))
    uv_pip("install", "--dry-run", *LOCKED, "--target", tmp_path, *wanted, platform=platform, minor=minor)


@MACHINES
def test_a_plain_installation_resolves_to_the_whole_product_at_locked_versions(platform: str) -> None:
    words = ("compile", "pyproject.toml", "--constraint", DEV_LOCK, "--only-binary", ":all:")
    pins = set(PIN.findall(uv_pip(*words, platform=platform)))
    assert pins <= set(PIN.findall(DEV_LOCK.read_text()))
    assert {"tensorflow", "aws-cdk-lib", "moto", "awslambdaric"} <= {pin.partition("==")[0] for pin in pins}


def test_the_layer_for_a_mac_has_the_libraries_that_litert_loads(tmp_path: Path) -> None:
    uv_pip("install", *LOCKED, "--target", tmp_path, "--requirement", lock_file(PROJECT, "runtime"), platform=MAC)
    kept = set(slim((path.relative_to(tmp_path).as_posix() for path in tmp_path.glob("*/*")), RUNTIME_PARTS))
    binaries = [name for name in kept if name.startswith("ai_edge_litert/") and name.endswith((".so", ".dylib"))]
    # A library's load commands are at its beginning.
    heads = b"".join((tmp_path / name).read_bytes()[: 2**14] for name in binaries)
    loaded = {f"ai_edge_litert/{name.decode()}" for name in re.findall(rb"@\w+/([\w.]+\.dylib)", heads)}
    assert set() < loaded <= kept
