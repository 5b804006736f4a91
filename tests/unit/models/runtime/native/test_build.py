"""Install the engine from a cache. The compiler is replaced: the tests of the packaging and of the wheel run it."""

from pathlib import Path

from edgetrain.models.runtime.native import build
from edgetrain.models.runtime.native.library import file_name


def test_a_cached_engine_is_compiled_once_and_replaces_the_installed_one(tmp_path, monkeypatch):
    name = file_name("linux", "arm64")
    compiled = []

    def compile_into(system, machine, folder):
        compiled.append((system, machine))
        folder.mkdir(parents=True)
        (folder / name).write_bytes(b"new")
        return folder / name

    monkeypatch.setattr(build, "build", compile_into)
    installed = tmp_path / "libraries" / name
    installed.parent.mkdir()
    installed.write_bytes(b"old")
    with installed.open("rb") as loaded:
        for _ in range(2):
            assert build.install("linux", "arm64", tmp_path / "cache", installed.parent) == installed
        assert loaded.read() == b"old", "a process that uses the old library keeps it"
    assert (installed.read_bytes(), compiled) == (b"new", [("linux", "arm64")])
    assert list(installed.parent.iterdir()) == [installed]


def test_a_checkout_that_cannot_be_written_gets_its_engines_from_the_users_cache(tmp_path, monkeypatch):
    def compiler(command):
        Path(command[command.index("-o") + 1]).touch()

    monkeypatch.setattr(build, "_run", compiler)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    (tmp_path / "build").touch()  # permissions would not stop root
    libraries = build.built_for_all(tmp_path / "build" / "engines")
    assert [library.name for library in libraries] == [file_name(*target) for target in build.TARGETS]
    assert all(library.is_file() and library.is_relative_to(tmp_path / "cache") for library in libraries)
