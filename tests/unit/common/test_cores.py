"""How many cores a process has, and how an owner's limit binds numerical libraries."""

import os
import sys
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import numpy as np
import pytest
from threadpoolctl import threadpool_info, threadpool_limits

from edgetrain.common import cores
from edgetrain.common.cores import check_cores, cores_in_words, limited_to, quota_cores, usable_cores
from edgetrain.errors import UsageError
from edgetrain.models.runtime.trainers.thread_limits import VARIABLES, libraries_limited_to, thread_variables
from tests.helpers.fakes.cores import has_cores

V1 = "4:memory:/other\n2:cpu,cpuacct:/docker/1\n0::/\n"


@pytest.fixture(autouse=True)
def eight_cores(monkeypatch):
    has_cores(monkeypatch, 8)
    for name in VARIABLES:
        monkeypatch.delenv(name, raising=False)


@pytest.mark.parametrize(
    ("membership", "files", "expected"),
    [
        (None, {}, None),
        ("0::/\n", {"cpu.max": "max 100000"}, None),
        ("0::/\n", {"cpu.max": "150000 100000"}, 2),
        ("0::/\n", {"cpu.max": "10000 100000"}, 1),
        ("0::/a/b:c\n", {"a/b:c/cpu.max": "400000 100000", "a/cpu.max": "160000 50000"}, 3),
        (V1, {"cpu/docker/1/cpu.cfs_quota_us": "-1", "cpu/docker/1/cpu.cfs_period_us": "100000"}, None),
        (V1, {"cpu/cpu.cfs_quota_us": "220000", "cpu/cpu.cfs_period_us": "100000"}, 2),
        (V1, {"cpu/other/cpu.cfs_quota_us": "100000", "cpu/other/cpu.cfs_period_us": "100000"}, None),
        (V1, {"cpu/cpu.cfs_period_us": "100000"}, None),
    ],
)
def test_the_lowest_quota_of_the_control_groups_counts(tmp_path, membership, files, expected):
    for name, text in {"membership": membership, **files}.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        if text is not None:
            (tmp_path / name).write_text(text)
    assert quota_cores(tmp_path / "membership", tmp_path) == expected


@pytest.mark.parametrize(("megabytes", "expected"), [("128", 1), ("1769", 1), ("3008", 2), ("10240", 6), ("", 8)])
def test_a_function_has_the_cores_of_its_memory(monkeypatch, megabytes, expected):
    monkeypatch.setenv("AWS_LAMBDA_FUNCTION_MEMORY_SIZE", megabytes)
    assert usable_cores() == expected


def test_a_limit_only_lowers_the_cores_and_only_in_its_block_and_thread(monkeypatch):
    monkeypatch.setattr(cores, "quota_cores", lambda: 6)
    with limited_to(3), limited_to(None), limited_to(5), ThreadPoolExecutor(1) as other:
        assert (usable_cores(), usable_cores(None, 2), other.submit(usable_cores).result()) == (3, 2, 6)
    assert [cores_in_words(most) for most in (None, 99, 1)] == ["6 cores", "6 cores", "1 of 6 cores"]


@pytest.mark.parametrize("given", [0, -1, "2", 1.5, True])
def test_a_bad_limit_is_refused_by_name(given):
    check_cores(np.int64(2))
    with pytest.raises(UsageError, match=r"^cores is .*: expected a whole number from 1"):
        check_cores(given)


def test_libraries_are_lowered_to_the_limit_and_restored(monkeypatch):
    in_torch = [8]
    torch = SimpleNamespace(get_num_threads=lambda: in_torch[-1], set_num_threads=in_torch.append)
    monkeypatch.setitem(sys.modules, "torch", torch)
    monkeypatch.setenv("MKL_NUM_THREADS", "16")
    monkeypatch.setenv("RAYON_NUM_THREADS", "1")
    with threadpool_limits(3):
        before = dict(os.environ), threadpool_info()
        with libraries_limited_to(8):
            assert (dict(os.environ), threadpool_info()) == before
        with libraries_limited_to(2):
            assert {name: os.environ[name] for name in VARIABLES} == dict.fromkeys(VARIABLES, "2") | {
                "RAYON_NUM_THREADS": "1"
            }
            assert [one["num_threads"] for one in threadpool_info()] == [
                min(2, one["num_threads"]) for one in before[1]
            ]
        assert (dict(os.environ), threadpool_info(), in_torch) == (*before, [8, 2, 8])


@pytest.mark.parametrize(
    ("given", "limit", "threads"), [("", 4, "1"), ("x", None, "1"), ("12,2", None, "12"), ("12", 4, "4")]
)
def test_a_simulated_trainer_has_one_thread_or_the_users_within_the_limit(monkeypatch, given, limit, threads):
    monkeypatch.setenv("OMP_NUM_THREADS", given)
    with limited_to(limit):
        assert set(thread_variables(1).values()) == {threads}
