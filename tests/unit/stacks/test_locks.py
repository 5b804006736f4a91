"""Lock files have versions and hashes, but no URLs, and only list wheels that work on AWS."""

import json
import re
import tomllib
from pathlib import Path
from typing import Any

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name, parse_wheel_filename
from packaging.version import Version

from edgetrain.common.application.npm import npm_package
from edgetrain.common.installation import OF_TASKS, OF_THE_CLOUD
from edgetrain.deployment.targets import ARCHITECTURES, AWS_GLIBC, AWS_PYTHON, MACHINES
from tests.helpers.locks import locked
from tests.helpers.project import ROOT

LOCKS = sorted((ROOT / "requirements").glob("*.lock"))
LAYER_LOCKS = [lock for lock in LOCKS if lock.name.startswith("layer-")]
WHEELS: dict[str, dict[str, str]] = json.loads((ROOT / "requirements" / "layer-wheels.json").read_text())
PROJECT: dict[str, Any] = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
EXTRAS: dict[str, list[str]] = PROJECT["optional-dependencies"]


def names(requirements: list[str]) -> set[str]:
    return {canonicalize_name(Requirement(requirement).name) for requirement in requirements}


@pytest.mark.parametrize("lock", LOCKS, ids=lambda lock: lock.name)
def test_every_package_is_locked_with_its_hashes(lock: Path) -> None:
    packages = locked(lock)
    assert packages
    assert [name for name, (_, hashes) in packages.items() if not hashes] == []


def test_npms_lock_has_hashes_and_no_addresses() -> None:
    packages = json.loads((ROOT / "package-lock.json").read_text())["packages"]
    del packages[""]
    assert packages
    for name, package in packages.items():
        assert package["integrity"].startswith("sha512-"), name
        assert "resolved" not in package, name


def test_the_cdks_command_line_is_pinned_below_3() -> None:
    """The latest version, 3.0.0, cannot read current assemblies."""
    wanted = json.loads((ROOT / "package.json").read_text())["dependencies"]["aws-cdk"]
    installed = json.loads((ROOT / "package-lock.json").read_text())["packages"]["node_modules/aws-cdk"]["version"]
    assert wanted == installed
    assert re.fullmatch(r"2\.\d+\.\d+", wanted)


# --- extras


#: The supported machines and others, as environment markers describe them.
WHOLE = [("linux", "x86_64"), ("linux", "aarch64"), ("darwin", "arm64")]
OTHERS = [("darwin", "x86_64"), ("win32", "AMD64"), ("win32", "ARM64")]
DEVICE = set((ROOT / "requirements" / "device.in").read_text().split())


def installed_on(system: str, machine: str, requirements: list[str]) -> set[str]:
    """Return the requirements that apply on a machine."""
    wanted = map(Requirement, requirements)
    there = {"platform_machine": machine, "sys_platform": system}
    return {
        str(requirement).partition(";")[0]
        for requirement in wanted
        if requirement.marker is None or requirement.marker.evaluate(there)
    }


def parts_of(extra: str) -> list[str]:
    """Return an extra's requirements, including those of the extras that it contains."""
    found = []
    for text in EXTRAS[extra]:
        requirement = Requirement(text)
        if canonicalize_name(requirement.name) == PROJECT["name"]:
            found += [found_part for part in sorted(requirement.extras) for found_part in parts_of(part)]
        else:
            found.append(text)
    return found


def test_a_raspberry_pi_installs_no_tensorflow_no_cdk_and_no_moto() -> None:
    programs = {"ai-edge-litert", "boto3", "numpy", "pillow", "pydantic", "rich", "safetensors", "typer"}
    # urllib3 is a dependency of boto3, and sends all requests but those to cameras.
    # cryptography verifies the publisher's signatures, PyJWT writes a device's tokens, dateutil reads dates in tables.
    readers = {"ijson", "python-calamine", "pyyaml"}  # of COCO's files, workbooks and YOLO's data.yaml
    readers |= {"chardet", "soundfile", "tokenizers"}
    trainers = {"threadpoolctl"}  # keeps their libraries within an owner's limit on cores
    cameras = {"requests"}  # digest authentication
    assert (
        programs | readers | trainers | cameras | {"urllib3", "cryptography", "pyjwt", "python-dateutil", "tomlkit"}
        == DEVICE
    )
    assert set(locked(ROOT / "requirements" / "device.lock")) >= DEVICE


@pytest.mark.parametrize(("system", "machine"), WHOLE)
def test_a_supported_machine_installs_the_whole_product(system: str, machine: str) -> None:
    whole, extras = (installed_on(system, machine, part) for part in (PROJECT["dependencies"], parts_of("all")))
    assert names(sorted(extras)) <= names(sorted(whole))
    assert names(sorted(whole)) - names(sorted(extras)) == DEVICE


@pytest.mark.parametrize(("system", "machine"), OTHERS)
def test_another_machine_installs_nothing_that_could_fail(system: str, machine: str) -> None:
    assert installed_on(system, machine, PROJECT["dependencies"]) == set()
    building = tomllib.loads((ROOT / "pyproject.toml").read_text())["build-system"]["requires"]
    assert names(sorted(installed_on(system, machine, building))) == {"hatchling"}


def test_each_extra_adds_its_own_part() -> None:
    parts = {name: names(requirements) for name, requirements in EXTRAS.items()}
    assert "tensorflow" in parts["tasks"]
    assert {"aws-cdk-cloud-assembly-schema", "aws-cdk-lib", "botocore", "cdk-nag", "constructs", "uv"} == parts[
        "deploy"
    ]
    assert {"moto", "awslambdaric", "cheroot", "aws-lambda-powertools"} <= parts["local"]
    for extra in parts.keys() - {"dev"}:
        assert set(parts_of(extra)) <= set(parts_of("dev")), extra


def test_the_pinned_command_line_reads_the_assemblies_of_every_allowed_cdk_library() -> None:
    """Each library requires the one major version of the schema that it writes, so the schema's bound limits it."""
    command_line = json.loads((npm_package("aws-cdk") / "package.json").read_text())
    assert command_line["version"] == json.loads((ROOT / "package.json").read_text())["dependencies"]["aws-cdk"]
    newest = Version(command_line["devDependencies"]["@aws-cdk/cloud-assembly-schema"].lstrip(">=^")).major
    ranges = {one.name: one.specifier for one in map(Requirement, PROJECT["dependencies"])}
    allowed = ranges["aws-cdk-cloud-assembly-schema"]
    assert f"{newest}.99" in allowed, "raise the bound in pyproject.toml together with the command line"
    assert f"{newest + 1}.0" not in allowed


def test_only_operators_install_what_aws_login_needs() -> None:
    assert [lock.stem for lock in LOCKS if "awscrt" in locked(lock)] == ["dev", "product"]


def test_no_layer_and_no_container_image_has_the_hubs_client() -> None:
    """Owners install `device.lock` without --no-deps, so it has all that `tokenizers` requires."""
    assert [lock.stem for lock in LOCKS if "huggingface-hub" in locked(lock)] == ["dev", "device", "product"]


def test_each_range_is_written_once() -> None:
    assert [text for text in parts_of("all") if Requirement(text).specifier] == []


@pytest.mark.parametrize("library", [*OF_TASKS, *OF_THE_CLOUD])
def test_a_library_whose_private_names_are_used_allows_no_later_minor_version(library: str) -> None:
    """CI tests the newest version in each range. moto changes its internals in any release, so it is pinned exactly."""
    (wanted,) = (one.specifier for one in map(Requirement, PROJECT["dependencies"]) if one.name == library)
    assert re.fullmatch(r"==[\d.]+" if library == "moto" else r"<\d+\.[1-9]\d*,>=[\d.]+", str(wanted))


def test_what_is_declared_is_locked() -> None:
    everything = names([*PROJECT["dependencies"], *(requirement for part in EXTRAS.values() for requirement in part)])
    assert everything - {canonicalize_name(PROJECT["name"])} - set(locked(ROOT / "requirements" / "dev.lock")) == set()


# --- layers


@pytest.mark.parametrize("lock", [*LAYER_LOCKS, ROOT / "requirements/product.lock"], ids=lambda lock: lock.name)
def test_layers_and_the_demo_hold_the_versions_that_the_tests_run_with(lock: Path) -> None:
    everything = locked(ROOT / "requirements" / "dev.lock")
    for name, (versions, _) in locked(lock).items():
        assert set(versions) <= set(everything[name][0]), name


@pytest.mark.parametrize("architecture", ARCHITECTURES)
def test_wheels_load_on_amazon_linux_2023(architecture: str) -> None:
    machine = MACHINES[architecture]
    for file in WHEELS[architecture]:
        _, _, _, tags = parse_wheel_filename(file)
        fitting = [tag for tag in tags if loads(tag.interpreter, tag.abi) and runs(tag.platform, machine)]
        assert fitting, f"{file} does not load in Lambda's Python {AWS_PYTHON} on {machine}"


def loads(interpreter: str, abi: str) -> bool:
    ours = "cp" + AWS_PYTHON.replace(".", "")
    stable = abi == "abi3" and interpreter.startswith("cp3") and int(interpreter[3:]) <= int(ours[3:])
    return stable or interpreter in {"py3", "py2.py3"} or (interpreter, abi) == (ours, ours)


def runs(platform: str, machine: str) -> bool:
    """Return whether a platform tag is compatible with Lambda's glibc."""
    if platform in {"any", f"manylinux2014_{machine}"}:
        return True
    tag = re.fullmatch(rf"manylinux_(\d+)_(\d+)_{machine}", platform)
    return tag is not None and (int(tag.group(1)), int(tag.group(2))) <= AWS_GLIBC


@pytest.mark.parametrize("architecture", ARCHITECTURES)
def test_the_wheels_match_the_layers_lock_files(architecture: str) -> None:
    packages = {name: entry for lock in LAYER_LOCKS for name, entry in locked(lock).items()}
    found = {}
    for file, sha256 in WHEELS[architecture].items():
        name, version, _, _ = parse_wheel_filename(file)
        versions, hashes = packages[name]
        assert str(version) in versions, file
        assert sha256 in hashes, file
        found[name] = file
    # pip would omit packages that this platform does not need (markers). Currently there are none.
    assert set(found) == set(packages)


@pytest.mark.parametrize(
    ("platform", "fits"),
    [
        ("any", True),
        ("manylinux2014_x86_64", True),
        ("manylinux_2_34_x86_64", True),
        ("manylinux_2_35_x86_64", False),
        ("manylinux_2_17_aarch64", False),
        ("musllinux_1_2_x86_64", False),
        ("linux_x86_64", False),
    ],
)
def test_a_tag_that_does_not_fit_is_seen(platform: str, fits: bool) -> None:
    assert runs(platform, "x86_64") is fits
    assert not loads("cp313", "cp313")
    assert not loads("cp315", "abi3")
