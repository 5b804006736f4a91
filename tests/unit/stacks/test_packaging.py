"""Layers with wheels and with code, cached by their sources. uv and pip are fakes."""

import subprocess
import sys
import zipfile
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest

from edgetrain.aws.architectures import Architecture
from edgetrain.common.application import artifacts
from edgetrain.deployment import uv
from edgetrain.deployment.packaging import engine, layers, wheels
from edgetrain.deployment.packaging.archive import digest, unpacked_bytes, write_zip
from edgetrain.deployment.packaging.bytecode import find_compiler, with_bytecode
from edgetrain.deployment.packaging.layers import ACCOUNTING_PARTS, RUNTIME_PARTS, build_layers, slim
from edgetrain.deployment.packaging.wheels import LayerBuildFailed, pip_install, uv_install
from edgetrain.deployment.targets import Target, aws_target, host_target
from edgetrain.errors import BuildFailed
from stacks.project import PROJECT
from tests.helpers.fakes.checkouts import write_checkout

AWS = aws_target("x86_64")
InstallCommand = Callable[[Path, Target, Path], list[str]]


class Installs:
    """The packages that uv or pip would install, and the number of calls."""

    def __init__(self, files: dict[str, bytes]) -> None:
        self.files = files
        self.asked: list[tuple[str, Target]] = []

    def __call__(self, lock: Path, target: Target, folder: Path) -> None:
        self.asked.append((lock.name, target))
        for name, content in self.files.items():
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / name).write_bytes(content)


@pytest.fixture
def installs(monkeypatch: pytest.MonkeyPatch) -> Installs:
    parts = [part.replace("*", "ai_edge_litert-1") for part in RUNTIME_PARTS if not part.endswith("/*")]
    fake = Installs(
        {
            **dict.fromkeys(parts, b"part"),
            **{part.replace("[!n]*", "scipy").replace("*", "x.py"): b"part" for part in ACCOUNTING_PARTS},
            "ai_edge_litert-1.dist-info/WHEEL": b"Tag: here",
            "ai_edge_litert/libLiteRtGpu.so": b"not on a CPU",
            "pycocotools/mask.py": b"code",
            "flatbuffers/builder.py": b"code",
            "numpy/core.py": b"code",
            "numpy/tests/test_core.py": b"test",
            "bin/f2py": b"program",
            ".lock": b"",
            "PIL/_imaging.cpython-313-x86_64-linux-gnu.so": b"JPEG and PNG",
            "PIL/_avif.cpython-313-x86_64-linux-gnu.so": b"another format",
            "pillow.libs/libjpeg-1.so": b"JPEG",
            "pillow.libs/libavif-1.so": b"another format",
        }
    )
    monkeypatch.setattr(layers, "install", fake)
    # To compile all packages would take seconds for each layer. tests/infrastructure/test_layers.py has the whole one.
    monkeypatch.setattr(artifacts, "FUNCTIONS", ("edgetrain/*.py", "edgetrain/server/rounds"))
    return fake


def names(archive: Path) -> set[str]:
    with zipfile.ZipFile(archive) as file:
        return set(file.namelist())


# --- zip files


def test_a_zip_depends_only_on_its_entries(tmp_path: Path) -> None:
    write_zip({"b.py": b"2", "a.py": b"1"}, tmp_path / "one.zip")
    write_zip({"a.py": b"1", "b.py": b"2"}, tmp_path / "deep" / "two.zip")
    assert (tmp_path / "one.zip").read_bytes() == (tmp_path / "deep" / "two.zip").read_bytes()
    with zipfile.ZipFile(tmp_path / "one.zip") as file:
        assert file.namelist() == ["a.py", "b.py"]
        assert {info.external_attr >> 16 & 0o777 for info in file.infolist()} == {0o644}, "Lambda's user can read them"
    assert unpacked_bytes(tmp_path / "one.zip") == 2
    write_zip({"a.py": b"123"}, tmp_path / "one.zip")
    assert unpacked_bytes(tmp_path / "one.zip") == 3


def test_a_zip_appears_whole_or_not_at_all(tmp_path: Path) -> None:
    with pytest.raises(TypeError):
        write_zip({"a.py": b"1", "b.py": 2}, tmp_path / "one.zip")  # type: ignore[dict-item]
    assert list(tmp_path.iterdir()) == []


def test_a_digest_distinguishes_entries() -> None:
    assert digest({"a": b"1", "b": b""}) == digest({"b": b"", "a": b"1"})
    assert len({digest(files) for files in ({"a": b"1"}, {"a": b"2"}, {"a1": b""}, {"a": b"", "1": b""})}) == 4


# --- wheels


@pytest.mark.parametrize("command_of", [uv_install, pip_install])
def test_only_locked_wheels_are_unpacked(command_of: InstallCommand, tmp_path: Path) -> None:
    command = command_of(Path("some.lock"), AWS, tmp_path)
    assert {"--require-hashes", "--no-deps"} <= set(command)
    assert command[command.index("--only-binary") + 1] == ":all:"
    assert command[command.index("--python-version") + 1] == "3.14"


def test_pip_is_asked_for_every_tag_of_the_target(tmp_path: Path) -> None:
    command = pip_install(Path("some.lock"), AWS, tmp_path)
    asked = [command[index + 1] for index, word in enumerate(command) if word == "--platform"]
    assert asked == list(AWS.platforms)


@pytest.mark.parametrize(
    ("architecture", "platform"), [("x86_64", "x86_64-manylinux_2_28"), ("arm64", "aarch64-manylinux_2_28")]
)
def test_uv_is_asked_for_the_targets_platform(architecture: Architecture, platform: str, tmp_path: Path) -> None:
    command = uv_install(Path("some.lock"), aws_target(architecture), tmp_path)
    assert command[command.index("--python-platform") + 1] == platform


@pytest.mark.parametrize("command_of", [uv_install, pip_install])
def test_the_installer_knows_this_machine(command_of: InstallCommand, tmp_path: Path) -> None:
    command = command_of(Path("some.lock"), host_target(), tmp_path)
    assert not {"--platform", "--python-platform", "--python-version", "--implementation"} & set(command)


@pytest.mark.parametrize(("has_uv", "first_word"), [(True, "error: "), (False, "ERROR: ")])
def test_the_installers_reason_is_ours(
    has_uv: bool, first_word: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The wheel exists in no index. The real uv and pip run without network access."""
    lock = tmp_path / "some.lock"
    lock.write_text("a-package-of-nobody==1.0 --hash=sha256:" + "0" * 64 + "\n")
    monkeypatch.setattr(uv, "is_installed", lambda: has_uv)
    monkeypatch.setattr(uv, "pip_options", uv.pip_options.__wrapped__)  # later tests must not get these from its cache
    monkeypatch.setenv("UV_OFFLINE", "1")
    monkeypatch.setenv("PIP_NO_INDEX", "1")
    monkeypatch.setenv("PIP_FIND_LINKS", "")
    with pytest.raises(
        LayerBuildFailed,
        match=rf"^some\.lock for target aws \(x86_64, Python 3\.14\): {first_word}.*a-package-of-nobody",
    ):
        wheels.install(lock, AWS, tmp_path / "site")


# --- layers


def test_a_layer_has_the_files_that_imports_need(installs: Installs, tmp_path: Path) -> None:
    archives = build_layers(AWS, PROJECT, tmp_path)
    assert "python/numpy/core.py" in names(archives.dependencies)
    assert not {"python/.lock", "python/bin/f2py", "python/numpy/tests/test_core.py"} & names(archives.dependencies)
    assert "python/ai_edge_litert/interpreter.py" in names(archives.runtime)
    assert "python/ai_edge_litert/libLiteRtGpu.so" not in names(archives.runtime)
    images = {name for name in names(archives.pictures) if "PIL" in name or "pillow" in name}
    assert images == {"python/PIL/_imaging.cpython-313-x86_64-linux-gnu.so", "python/pillow.libs/libjpeg-1.so"}
    assert {"python/PIL/_avif.cpython-313-x86_64-linux-gnu.so", "python/pillow.libs/libavif-1.so"} < names(
        archives.site
    )
    # SciPy loads it by name; nobody else does.
    assert "python/numpy/f2py/x.py" in names(archives.accounting) - names(archives.dependencies)
    assert "python/numpy/core.py" not in names(archives.accounting)
    layers = ["dependencies", "runtime", "pictures", "signatures", "accounting", "site"]
    assert sorted(lock for lock, _ in installs.asked) == sorted(f"layer-{name}.lock" for name in layers)


def test_on_a_mac_only_the_embedded_cloud_gets_its_engine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("engine-linux-arm64.so", "engine-macos-arm64.dylib"):
        (tmp_path / name).touch()
    monkeypatch.setattr(engine, "FOLDER", tmp_path)
    monkeypatch.setattr("sys.platform", "darwin")
    monkeypatch.setattr("platform.machine", lambda: "arm64")
    assert engine.engine_library(host_target(), PROJECT).name == "engine-macos-arm64.dylib"
    assert engine.engine_library(aws_target("arm64"), PROJECT).name == "engine-linux-arm64.so"


def test_an_engine_for_only_this_processor_is_not_deployed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(engine, "FOLDER", tmp_path)
    monkeypatch.setattr(engine, "built", lambda *_: Path("built"))
    (installed := tmp_path / "engine-linux-x86_64.so").write_bytes(b"network_format_v4")
    assert engine.engine_library(aws_target("x86_64"), PROJECT) == Path("built")
    installed.write_bytes(b"network_format_v4 network_format_v3")
    assert engine.engine_library(aws_target("x86_64"), PROJECT) == installed


def test_licences_and_tags_stay() -> None:
    kept = ["x-1.dist-info/WHEEL", "x-1.dist-info/licenses/LICENSE", "x-1.dist-info/METADATA"]
    dropped = ["x-1.dist-info/RECORD", "x/__pycache__/a.pyc", "x/a.pyi", "x/lib.a", "x/test/a.py"]
    assert list(slim([*kept, *dropped], keep=("*",))) == kept


def test_a_cached_layer_is_not_built_again(installs: Installs, tmp_path: Path) -> None:
    first = build_layers(AWS, PROJECT, tmp_path)
    assert build_layers(AWS, PROJECT, tmp_path) == first
    assert len(installs.asked) == 6


@pytest.mark.parametrize("changed", ["target", "lock", "machine"])
def test_what_a_layer_is_made_from_is_its_key(
    installs: Installs, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, changed: str
) -> None:
    host = host_target()
    before = {build_layers(AWS, PROJECT, tmp_path).dependencies, build_layers(host, PROJECT, tmp_path).dependencies}
    assert len(before) == 2
    if changed == "target":
        after = build_layers(aws_target("arm64"), PROJECT, tmp_path)
        assert "python/edgetrain/models/runtime/native/libraries/engine-linux-arm64.so" in names(after.code)
    elif changed == "lock":
        lock = tmp_path / "layer-dependencies.lock"
        lock.write_text("numpy==3\n")
        monkeypatch.setattr(layers, "lock_file", lambda _application, _layer: lock)
        after = build_layers(AWS, PROJECT, tmp_path)
    else:
        monkeypatch.setattr(layers.sysconfig, "get_platform", lambda: "linux-other")
        after = build_layers(host, PROJECT, tmp_path)
    assert after.dependencies not in before


def test_a_wheel_without_its_parts_is_refused(installs: Installs, tmp_path: Path) -> None:
    del installs.files["ai_edge_litert/interpreter.py"]
    with pytest.raises(LayerBuildFailed, match=r"layer-runtime\.lock: its wheels lack ai_edge_litert/interpreter\.py"):
        build_layers(AWS, PROJECT, tmp_path)
    assert not list(tmp_path.glob("runtime-*")), "nothing half done is cached"


@pytest.fixture
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Callable[[str, str], None]:
    """Return a function that writes a file into a checkout with a minimal `edgetrain` package."""
    root = tmp_path / "project"

    def write(name: str, text: str) -> None:
        path = root / "edgetrain" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)

    write_checkout(root, artifacts.FUNCTIONS)
    write("__init__.py", "")
    monkeypatch.setattr(layers, "lock_file", lambda _application, _layer: Path(__file__))
    return write


def test_the_code_layer_is_named_by_its_content(
    installs: Installs, project: Callable[[str, str], None], tmp_path: Path
) -> None:
    first = build_layers(AWS, tmp_path / "project", tmp_path).code
    project("tasks/builtin/digits.py", "import tensorflow")
    project("server/rounds/.start_run.py.swp", "of an editor")
    assert build_layers(AWS, tmp_path / "project", tmp_path).code == first, "what stays behind is no part"
    project("server/rounds/start_run.py", "")
    second = build_layers(AWS, tmp_path / "project", tmp_path).code
    assert second != first
    added = {name for name in names(second) - names(first) if "__pycache__" not in name}
    assert added == {"python/edgetrain/server/rounds/start_run.py"}


def test_python_uses_the_bytecode_of_a_layer_without_reading_the_source(
    installs: Installs, project: Callable[[str, str], None], tmp_path: Path
) -> None:
    project("keys.py", "WORD = 'compiled'")
    archives = build_layers(host_target(), tmp_path / "project", tmp_path)
    assert f"python/numpy/__pycache__/core.{sys.implementation.cache_tag}.pyc" in names(archives.dependencies)
    with zipfile.ZipFile(archives.code) as file:
        file.extractall(tmp_path / "opt")
    (tmp_path / "opt/python/edgetrain/keys.py").write_text("WORD = 'source'")
    command = [sys.executable, "-S", "-B", "-c", "from edgetrain.keys import WORD; print(WORD)"]
    assert subprocess.check_output(command, cwd=tmp_path / "opt/python", text=True) == "compiled\n"


def test_bytecode_is_the_same_in_every_build() -> None:
    entries = {f"python/{path.name}": path.read_bytes() for path in (PROJECT / "edgetrain").glob("*.py")}
    entries["python/sets.py"] = b"def is_colour(word): return word in {'red', 'green', 'blue', 'teal', 'grey'}"
    compiler = find_compiler(host_target().python)
    first = with_bytecode(entries, compiler)
    assert len(first) == 2 * len(entries)
    assert with_bytecode(dict(reversed(entries.items())), compiler) == first


def test_a_module_that_does_not_compile_is_named() -> None:
    with pytest.raises(LayerBuildFailed, match=r"does not compile with Python 3.*broken\.py"):
        with_bytecode({"python/broken.py": b"def"}, find_compiler(host_target().python))


def test_a_missing_python_is_reported_and_its_layers_are_not_reused(
    installs: Installs,
    project: Callable[[str, str], None],
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    future = replace(AWS, python="3.99")
    for _ in ("built", "cached"):
        without = build_layers(future, tmp_path / "project", tmp_path)
        assert "Python 3.99 was not found, so the functions' layers get no bytecode" in capsys.readouterr().err
    monkeypatch.setattr(layers, "find_compiler", lambda _: find_compiler(host_target().python))
    compiled = build_layers(future, tmp_path / "project", tmp_path)
    assert "no bytecode" not in capsys.readouterr().err
    for archives, has_bytecode in ((without, False), (compiled, True)):
        assert {any(name.endswith(".pyc") for name in names(one)) for one in vars(archives).values()} == {has_bytecode}


def test_a_missing_part_of_the_project_is_named(
    installs: Installs, project: Callable[[str, str], None], tmp_path: Path
) -> None:
    (tmp_path / "project" / "edgetrain/server/rounds/module.py").unlink()
    with pytest.raises(BuildFailed, match="has no edgetrain/server/rounds, which the build needs"):
        build_layers(AWS, tmp_path / "project", tmp_path)
