"""The scripts in `.ci/` install only what is missing, fail if they cannot, and suit both Linux and macOS."""

import pytest

from tests.helpers.fakes.machine import Done, Machine

GROUPS = ("basics", "arm64", "browsers", "linters")
INSTALL = "apt-get install -q -y --no-install-recommends"


def test_nothing_is_installed_twice(tmp_path):
    assert Machine(tmp_path).run("install", *GROUPS) == Done(0, "", [])


def test_missing_packages_are_installed_together(tmp_path):
    done = Machine(tmp_path, without=("qemu-aarch64-static", "firefox-esr")).run("install", *GROUPS)
    assert done == Done(0, "", ["apt-get update -q", f"{INSTALL} qemu-user-static firefox-esr"])


def test_a_user_installs_by_sudo(tmp_path):
    done = Machine(tmp_path, user_id=1000, without=("Xvfb",)).run("install", "browsers")
    assert done.calls[-1] == f"sudo env DEBIAN_FRONTEND=noninteractive {INSTALL} xvfb"


@pytest.mark.parametrize(
    ("machine", "package"),
    [
        ({"without": ("python3.14",)}, "python=3.14"),
        ({"without": ("node",)}, "nodejs=26"),
        ({"without": ("npm",)}, "nodejs=26"),
        ({"node": "v24.9.0"}, "nodejs=26"),
    ],
)
def test_a_missing_version_comes_from_conda_forge_and_make_gets_it(machine, package, tmp_path):
    done = Machine(tmp_path, **machine).run("run", "unit")
    prefix = tmp_path / "build" / package.partition("=")[0]
    create = f"micromamba create --quiet --yes --prefix {prefix} --override-channels --channel conda-forge {package}"
    assert done == Done(0, "", [create, "make part-unit"])
    python, path = (tmp_path / "calls.make").read_text().split()
    assert python == "python3.14"
    assert path.index(f"{prefix}/bin:") < path.index(f"{tmp_path}/bin")


def test_the_linters_come_only_from_conda_forge(tmp_path):
    (call,) = Machine(tmp_path, without=("actionlint",)).run("install", "linters").calls
    assert call.endswith("/build/linters --override-channels --channel conda-forge actionlint shellcheck")


@pytest.mark.parametrize(
    ("groups", "without", "message"),
    [
        (["arm64"], ("qemu-aarch64-static", "apt-get"), "this system has no apt-get: qemu-user-static"),
        (["linters"], ("actionlint", "micromamba"), "missing: actionlint shellcheck. Put each on the PATH, or install"),
        (["basics"], ("python3.14", "micromamba"), "missing: python=3.14. Put each on the PATH, or install micromamba"),
        (["arm64"], ("micromamba",), "missing: micromamba, which fetches Python for arm64"),
        (["browsers", "safari"], ("Xvfb",), "there is no group safari"),
        ([], (), "expected one or more of"),
    ],
)
def test_what_cannot_be_installed_is_named(groups, without, message, tmp_path):
    done = Machine(tmp_path, without=without).run("install", *groups)
    assert (done.code, done.calls) == (1, [])
    assert message in done.errors


def test_macos_gets_the_same_targets_but_those_that_need_linux(tmp_path_factory):
    linux = Machine(tmp_path_factory.mktemp("linux")).run("run", "--all")
    macos = Machine(tmp_path_factory.mktemp("macos"), "Darwin", without=("apt-get", "chromium", "Xvfb")).run(
        "run", "--all"
    )
    assert (linux.code, macos.code) == (0, 0)
    on_linux, on_macos = ({word for call in done.calls for word in call.split()} for done in (linux, macos))
    assert on_linux - on_macos == {"--output-sync=target", "test-platforms"}
    assert on_macos - on_linux == {"part-platform-posix"}


def test_macos_gives_no_turn_to_the_tests_that_need_linux(tmp_path):
    assert Machine(tmp_path, "Darwin").run("run").calls[-1] == "make test-changed"


def test_an_unknown_option_runs_nothing(tmp_path):
    done = Machine(tmp_path).run("run", "--everything")
    assert (done.code, done.calls) == (2, [])
    assert "'--everything': expected nothing, --all, or the name of one job" in done.errors


def test_a_failed_stage_fails_the_run_after_the_others(tmp_path):
    done = Machine(tmp_path, failing="test").run("run")
    assert (done.code, done.calls[-2:]) == (1, ["make test", "make test-changed PLATFORMS=yes"])
