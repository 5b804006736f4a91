"""Each container image has the shared libraries that its packages load.

The locked packages are read in this environment, which has the same versions.
What only an image installs is too large for that, and is recorded here:
`python -m tests.helpers.shared_libraries FOLDER` lists it anew. The Dockerfile's steps run with stand-ins.
"""

import os
import platform
import re
import subprocess
import sys
from importlib.metadata import distributions
from pathlib import Path

import pytest
from packaging.utils import canonicalize_name

from edgetrain.common.application.artifacts import DOCKERFILE
from localcloud.sagemaker.dockerfile import instructions, stages
from tests.helpers.locks import locked
from tests.helpers.project import ROOT
from tests.helpers.shared_libraries import find_outside_needs, list_libraries

BASE = "python:3.14-slim-trixie"
#: Of its packages libc6, libgcc-s1, libstdc++6 and zlib1g.
OF_BASE = {
    *("ld-linux-x86-64.so.2", "libc.so.6", "libdl.so.2", "libm.so.6", "libmvec.so.1", "libpthread.so.0", "librt.so.1"),
    *("libutil.so.1", "libgcc_s.so.1", "libstdc++.so.6", "libz.so.1"),
}
#: LiteRT loads these only for the accelerators of Intel and Qualcomm.
NEVER_LOADED = re.compile(r"libLiteRt(CompilerPlugin|Dispatch)_(IntelOpenvino|Qualcomm)\.so")
GPU_TENSORFLOW = "2.22.1"
#: The folders in nvidia/ with what that version loads by name before it registers a GPU,
#: and with what those libraries load.
NVIDIA = ("cublas", "cuda_nvrtc", "cuda_runtime", "cudnn", "cufft", "cusolver", "cusparse", "nccl", "nvjitlink")
#: An owner's package, as `pip freeze` lists it -> Debian's packages with the libraries that its import needs
#: besides the base's.
OF_OWNERS = {
    "lightgbm==4.7.0": {"libgomp1"},
    "opencv-python==5.1.0.95": {"libgl1", "libglib2.0-0t64", "libxcb1"},
    "opencv-contrib-python==5.1.0.95": {"libgl1", "libglib2.0-0t64", "libxcb1"},
}
TEXT = (ROOT / DOCKERFILE).read_text()

on_the_images_platform = pytest.mark.skipif(
    (sys.platform, platform.machine()) != ("linux", "x86_64"), reason="this environment has other wheels"
)


def read_lock(name: str):
    return locked(ROOT / "requirements" / f"{name}.lock")


def find_missing(names) -> dict[str, list[str]]:
    """Return the libraries that these installed packages need and the base image lacks,
    with the files that need them.
    """
    packages = [package for package in distributions() if canonicalize_name(package.name) in names]
    files = [file for package in packages for file in list_libraries(package) if not NEVER_LOADED.fullmatch(file.name)]
    assert files
    needs = find_outside_needs(files)
    assert "libc.so.6" in needs
    return {library: [file.name for file in needs[library]] for library in needs.keys() - OF_BASE}


def run_step(stage: str, word: str, root: Path, **programs: str) -> None:
    """Run the stage's RUN that has a word, with `root` as the image's files,
    and with scripts in place of some programs.
    """
    (step,) = (one.text for one in stages(TEXT)[stage] if one.word == "RUN" and word in one.text)
    (root / "bin").mkdir()
    for name, script in programs.items():
        (root / "bin" / name).write_text(f"#!/bin/sh\n{script}\n")
        (root / "bin" / name).chmod(0o755)
    environment = {"PATH": f"{root / 'bin'}{os.pathsep}{os.defpath}"}
    subprocess.run(["/bin/sh", "-c", re.sub(" /(?=usr/|etc/)", " ./", step)], cwd=root, env=environment, check=True)


def test_the_recorded_libraries_are_those_of_the_base_image() -> None:
    assert next(instructions(TEXT)).text == f"{BASE} AS base"


@on_the_images_platform
@pytest.mark.parametrize("lock", ["serve", "site", "train"])
def test_the_locked_packages_need_only_the_base_image(lock: str) -> None:
    assert read_lock(lock).keys() <= read_lock("dev").keys(), "the others are not installed here"
    assert find_missing(read_lock(lock)) == {}


@on_the_images_platform
def test_the_owners_packages_that_the_manual_names_need_only_the_base_image() -> None:
    assert find_missing({"pyarrow", "scikit-learn", "scipy"}) == {}


@on_the_images_platform
def test_soundfile_brings_the_library_that_it_loads_by_name() -> None:
    (package,) = distributions(name="soundfile")
    assert [file.name for file in list_libraries(package)] == ["libsndfile_x86_64.so"]


@on_the_images_platform
def test_a_missing_library_is_found(tmp_path: Path) -> None:
    def build(name: str, *options: str) -> Path:
        command = ["cc", "-shared", "-x", "c", "-", "-o", name, f"-Wl,-soname,{Path(name).name},--no-as-needed"]
        subprocess.run([*command, *options], input=b"int one;", cwd=tmp_path, check=True)
        return tmp_path / name

    (tmp_path / "own").mkdir()
    build("own/libpart.so")
    lost = build("lost.so", "-Lown", "-lpart")
    led = build("led.so", "-Lown", "-lpart", "-Wl,-rpath,$ORIGIN/own")
    assert find_outside_needs([lost, led])["libpart.so"] == [lost]


def test_the_gpu_lock_adds_only_what_is_recorded() -> None:
    gpu = read_lock("train-gpu")
    added = gpu.keys() - read_lock("train").keys()
    assert {name for name in added if not name.startswith("nvidia-")} == {"tensorflow"}
    assert gpu["tensorflow"][0] == [GPU_TENSORFLOW], "check which of NVIDIA's libraries the new version loads"
    assert added >= {f"nvidia-{folder.replace('_', '-')}-cu12" for folder in NVIDIA}


@pytest.mark.parametrize("folders", [NVIDIA, ()], ids=["train-gpu", "train"])
def test_the_loader_is_told_of_nvidias_folders(tmp_path: Path, folders: tuple[str, ...]) -> None:
    packages = Path("usr/local/lib/python3.14/site-packages")
    wanted = {packages / "nvidia" / folder / "lib" for folder in folders}
    for folder in (*wanted, packages / "numpy" / "lib", "etc/ld.so.conf.d"):
        (tmp_path / folder).mkdir(parents=True)
    run_step("train", "ldconfig", tmp_path, ldconfig="cat etc/ld.so.conf.d/*.conf > known")
    assert set(map(Path, (tmp_path / "known").read_text().split())) == wanted


def install_for_owner(root: Path, package: str) -> set[str]:
    """Return the words with which a site's image calls apt-get if it has this further package."""
    (root / "requirements").mkdir()
    (root / "requirements" / "owner.txt").write_text(package)
    (root / "asked").touch()
    run_step("site", "apt-get", root, **{"python": f"echo {package}", "apt-get": 'echo "$@" >> asked'})
    return set((root / "asked").read_text().split())


@pytest.mark.parametrize("package", OF_OWNERS)
def test_a_site_gets_the_libraries_of_its_owners_packages(tmp_path: Path, package: str) -> None:
    assert install_for_owner(tmp_path, package) >= OF_OWNERS[package]


@pytest.mark.parametrize(("package", "word"), [("", "install"), ("opencv-python-headless==5.1.0.95", "libgl1")])
def test_a_site_gets_no_large_libraries_that_it_does_not_need(tmp_path: Path, package: str, word: str) -> None:
    assert word not in install_for_owner(tmp_path, package)
