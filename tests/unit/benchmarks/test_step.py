"""The benchmark of a training step: what it counts, whom it compares with, and what it shows."""

import itertools
import os
import runpy
import sys
from contextlib import ExitStack
from types import SimpleNamespace

import pytest

from benchmarks.networks import DENSE, FILES, GROUPS, NAMES
from benchmarks.speed import step, step_build, step_report, step_turns
from benchmarks.speed.step_figures import ALL, ONE, step_figures
from benchmarks.speed.step_turns import Work
from benchmarks.tables import ROOT
from tools import pages

WORK = Work("net", "net.py", "folder", steps=2)
#: A worker with two clients. Its arguments are its number of trainable parameters, and the digest of its results.
WORKER = """
import sys
from benchmarks.speed import step_turns
facts = {"trainable": int(sys.argv[1]), "multiply_adds": 5}
clients = dict.fromkeys("ab", lambda: sum(range(10**6)))
step_turns.serve(lambda work: step_turns.Loaded(clients, facts, lambda _: sys.argv[2]))
"""


def figures(tensorflow=4.0):
    """Return the figures of made-up times: on one core, elapsed time is 1 s more than processor time."""
    cpu = {f"tensorflow {ONE}/": tensorflow, f"torch {ONE}/plain": 3, f"torch {ONE}/last": 2, f"program {ONE}/": 1}
    every = {f"tensorflow {ALL}/": 2.5, f"torch {ALL}/plain": 4, f"torch {ALL}/last": 5, f"program {ALL}/": 0.5}
    elapsed = {name: time + 1 for name, time in cpu.items()} | every
    clocks = {"seconds": elapsed, "cpu_seconds": cpu | dict.fromkeys(every, 9)}
    return step_figures({clock: {name: [s, s] for name, s in times.items()} for clock, times in clocks.items()}, 10)


def compared(changed):
    """Compare the steps of made-up workers, some of which have other arguments."""
    with ExitStack() as stack:
        workers = {}
        for name in (f"{kind} {cores}" for kind in ("tensorflow", "torch", "program") for cores in (ONE, ALL)):
            command = [sys.executable, "-c", WORKER, *changed.get(name, ("7", "same"))]
            workers[name] = stack.enter_context(step_turns.worker(name, command, os.sched_getaffinity(0)))
        return step.compare_steps(workers, WORK, 1)


def test_every_file_is_a_network_of_one_group():
    files = sorted(path.stem for path in step_build.NETWORKS.glob("[!_]*.py"))
    assert files == sorted([*FILES, DENSE, "leaf"])


@pytest.mark.tensorflow
@pytest.mark.parametrize(("name", "parameters"), [("118k", 117_694), ("gru", 42_006), ("lstm", 817_872)])
def test_a_network_has_a_task_file(tmp_path, name, parameters):
    assert runpy.run_path(str(step_build.task_file(name, tmp_path)))["model"]().count_params() == parameters


@pytest.mark.parametrize(
    ("given", "names", "settings"),
    [
        ("", [*NAMES], True),
        ("--sizes lstm 118k", ["118k", "lstm"], False),
        ("--networks vit tuned resnet8", [*GROUPS["tuned"], "vit"], False),
        ("--settings", [], True),
    ],
)
def test_options_select_what_is_measured(given, names, settings):
    arguments = step.read_arguments(given.split())
    assert (arguments.names, arguments.settings) == (names, settings)


@pytest.mark.parametrize(("tensorflow", "faster", "ratio"), [(4.0, "torch", 0.5), (1.25, "tensorflow", 0.8)])
def test_the_reference_is_the_faster_peer_in_its_better_format(tensorflow, faster, ratio):
    one = figures(tensorflow)["one_core"]
    assert (one["faster_peer"], one["ratio_faster_peer"], one["best_clients"]["torch"]) == (
        faster,
        ratio,
        f"torch {ONE}/last",
    )


def test_on_all_cores_each_peer_counts_with_its_best_elapsed_time():
    assert figures()["all_cores"] == {
        "step_milliseconds": {"program": 50, "tensorflow": 250, "torch": 300},
        "best_clients": {"tensorflow": f"tensorflow {ALL}", "torch": f"torch {ONE}/last"},
        "faster_peer": "tensorflow",
        "ratio_faster_peer": 0.2,
        "speed_up": 4,
    }


def test_the_page_gets_a_network_and_keeps_the_settings(tmp_path):
    page = tmp_path / "page.md"
    page.write_text((ROOT / "benchmarks/README.md").read_text())
    untouched = pages.standing(page, "step_settings")
    row = figures() | {
        "network": "118k",
        "engine": "native",
        "parameters": 1234,
        "program_bytes": 2.5e6,
        "multiply_adds": 1e8,
        "build": {"cpu_seconds": 9},
        "keras": {"cpu_seconds": 6, "seconds": 5, "peak_mb": 700},
        "ratio_build": 1.5,
        "first_step": {"seconds": 0.5, "peak_mb": 70},
    }
    for table in step_report.tables({"peak_multiply_adds": 4e9, "results": [row], "settings": []}):
        table.write(page)
    assert [
        pages.standing(page, name).splitlines()[2] for name in ("step_networks", "step_cores", "step_build", "step")
    ] == [
        "| `118k` | 100.0 | 400.0 | 200.0 | 0.50 | C | 25% |",
        "| `118k` | 50.0 | 250.0 | 300.0 | 0.20 | 4.00 |",
        "| `118k` | 1,234 | 2.5 | 9.0 | 6.0 | 1.50 |",
        "| `118k` | 0.50 | 5.00 | 70 | 700 |",
    ]
    assert pages.standing(page, "step_settings") == untouched


def test_a_failed_build_gives_its_reason(tmp_path):
    (tmp_path / "odd.py").write_text("model = 3\n")
    with pytest.raises(step_build.ProcessFailed, match=r"odd\.py does not define a task"):
        step_build.build(tmp_path / "odd.py", tmp_path)


def test_every_other_round_has_the_reverse_order():
    count = itertools.count()
    times = step_turns.alternately({name: lambda: (next(count), 1) for name in "ab"}, 3)
    assert times == {"seconds": {"a": [0, 3, 4], "b": [1, 2, 5]}, "cpu_seconds": {"a": [1] * 3, "b": [1] * 3}}


def test_only_the_bytes_of_the_program_must_be_equal():
    row = compared({f"torch {ALL}": ("7", "other")})
    assert (row["multiply_adds"], row["steps"]) == (5, 2)


@pytest.mark.parametrize(
    ("changed", "message"),
    [
        ({f"torch {ONE}": ("8", "same")}, "has 8 trainable parameters: expected 7"),
        ({f"program {ALL}": ("7", "other")}, "weights of net differ between turns"),
        ({f"tensorflow {ONE}": ("no number",)}, "worker for tensorflow on one core ended with status 1"),
    ],
)
def test_another_twin_other_bytes_or_a_failure_stop_the_run(changed, message):
    with pytest.raises(SystemExit, match=message):
        compared(changed)


def test_a_worker_replies_only_when_its_threads_rest(monkeypatch, capsys):
    used = [0, 0.02, 0.02, 0.03, 0.03, 0.03]
    clock = SimpleNamespace(monotonic=lambda: 0, sleep=lambda _: None, process_time=lambda: used.pop(0))
    monkeypatch.setattr(step_turns, "time", clock)
    monkeypatch.setattr(sys, "stdin", [])
    step_turns.serve(lambda _: None)
    assert (used, capsys.readouterr().out) == ([], "{}\n")


@pytest.mark.tensorflow
@pytest.mark.parametrize(
    ("shape", "stack", "first", "others"),
    [
        ((8, 8, 3), lambda k: [k.Conv2D(4, 3, 2, "same"), k.DepthwiseConv2D(3)], 16 * 9 * 3 * 4, 4 * 9 * 4),
        ((5, 5, 3), lambda k: [k.SeparableConv2D(4, 3), k.Flatten(), k.Dense(2)], 9 * 9 * 3, 9 * 3 * 4 + 36 * 2),
        ((6,), lambda k: [k.Embedding(9, 3), k.LSTM(5)], 0, 6 * (3 + 5) * 4 * 5),
        ((6, 3), lambda k: [k.Bidirectional(k.GRU(5))], 2 * 6 * 3 * 3 * 5, 2 * 6 * 5 * 3 * 5),
    ],
)
def test_multiply_adds_are_those_of_the_definitions(shape, stack, first, others):
    from keras import Input, Sequential, layers

    from benchmarks.speed.step_count import multiply_adds

    assert multiply_adds(Sequential([Input(shape), *stack(layers)])) == 2 * first + 3 * others


@pytest.mark.tensorflow
def test_attention_in_a_layer_of_the_user_is_counted():
    from benchmarks.networks import text_transformer
    from benchmarks.speed.step_count import multiply_adds

    block = 80 * (4 * 64 * 64 + 2 * 80 * 64 + 2 * 64 * 128)
    assert multiply_adds(text_transformer.model()) == 3 * (2 * block + 64 * 32 + 32 * 2)
