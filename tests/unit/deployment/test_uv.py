"""uv receives the user's settings for pip: package indexes and trusted hosts."""

import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from functools import cache

import pytest

from edgetrain.deployment import uv

MIRROR = "https://mirror.example/simple"


@pytest.fixture
def pip_says(monkeypatch: pytest.MonkeyPatch) -> dict[str, str]:
    """Return pip's options, which tests can modify, with no variables for uv."""
    options: dict[str, str] = {}
    monkeypatch.setattr(uv, "pip_options", lambda: options)
    for name in (*uv.SAME.values(), "UV_INDEX", "UV_INDEX_STRATEGY", "UV_FIND_LINKS", "REQUESTS_CA_BUNDLE"):
        monkeypatch.delenv(name, raising=False)
    return options


def test_a_mirror_is_passed_on(pip_says: dict[str, str]) -> None:
    pip_says |= {"index-url": MIRROR, "trusted-host": "mirror.example", "cert": "company.pem"}
    environment = uv.uv_environment()
    assert environment["UV_DEFAULT_INDEX"] == MIRROR
    assert environment["UV_INSECURE_HOST"] == "mirror.example"
    assert environment["SSL_CERT_FILE"] == "company.pem"


def test_uvs_own_settings_come_first(pip_says: dict[str, str], monkeypatch: pytest.MonkeyPatch) -> None:
    pip_says["index-url"] = MIRROR
    monkeypatch.setenv("UV_DEFAULT_INDEX", "https://own.example/simple")
    assert uv.uv_environment()["UV_DEFAULT_INDEX"] == "https://own.example/simple"


def test_more_indexes_count_in_addition_to_a_custom_index(pip_says: dict[str, str]) -> None:
    """Without a default index, they are ignored:
    they could shadow the public index with other files than the locked ones.
    """
    pip_says["extra-index-url"] = "https://one.example\nhttps://two.example"
    assert "UV_INDEX" not in uv.uv_environment()
    pip_says["index-url"] = MIRROR
    environment = uv.uv_environment()
    assert environment["UV_INDEX"] == "https://one.example https://two.example"
    assert environment["UV_INDEX_STRATEGY"] == "unsafe-best-match"


def test_a_folder_of_wheels_instead_of_an_index(pip_says: dict[str, str]) -> None:
    pip_says |= {"no-index": "1", "find-links": "/wheels /more"}
    environment = uv.uv_environment()
    assert (environment["UV_OFFLINE"], environment["UV_FIND_LINKS"]) == ("1", "/wheels,/more")


def test_the_certificates_that_pip_reads(pip_says: dict[str, str], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("REQUESTS_CA_BUNDLE", "requests.pem")
    assert uv.uv_environment()["SSL_CERT_FILE"] == "requests.pem"
    pip_says["cert"] = "pip.pem"
    assert uv.uv_environment()["SSL_CERT_FILE"] == "pip.pem"


def test_pip_is_asked_for_its_options(tmp_path, monkeypatch: pytest.MonkeyPatch) -> None:
    """pip reads a configuration file with options for all commands and for installations,
    and an environment variable.
    """
    file = tmp_path / "pip.conf"
    file.write_text(
        f"[global]\nindex-url = https://other.example\nproxy = a\n[install]\nindex-url = {MIRROR}\nproxy = b\n"
    )
    monkeypatch.setenv("PIP_CONFIG_FILE", str(file))
    monkeypatch.setenv("PIP_PROXY", "http://proxy.example:3128")
    monkeypatch.delenv("PIP_INDEX_URL", raising=False)
    options = uv.pip_options.__wrapped__()
    assert (options["index-url"], options["proxy"]) == (MIRROR, "http://proxy.example:3128")


def test_threads_ask_pip_only_once(monkeypatch: pytest.MonkeyPatch) -> None:
    @cache
    def ask_slowly() -> dict[str, str]:
        time.sleep(0.1)
        return {}

    monkeypatch.setattr(uv, "pip_options", ask_slowly)
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda _: uv.uv_environment(), range(4)))
    assert ask_slowly.cache_info().misses == 1


def test_a_python_without_pip_has_no_options() -> None:
    assert uv.parsed("") == {}


def test_a_failure_names_the_setting() -> None:
    done = subprocess.run(
        [sys.executable, "-m", "edgetrain.deployment.uv", "pip", "no-such-command"],
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 2
    assert done.stderr.endswith(uv.HINT)


def test_packages_are_kept_elsewhere_if_the_home_cannot_be_written(
    pip_says: dict[str, str], tmp_path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("UV_CACHE_DIR", raising=False)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    monkeypatch.setenv("HOME", str(tmp_path))
    assert "UV_CACHE_DIR" not in uv.uv_environment()
    monkeypatch.setenv("HOME", str(tmp_path / "not-there"))
    assert uv.uv_environment()["UV_CACHE_DIR"] == str(tmp_path / "edgetrain" / "uv")
