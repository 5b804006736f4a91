"""The benchmark of a training step: what it counts, whom it compares with, and what it shows."""

import sys

import pytest

from benchmarks import step, step_methods, step_report
from benchmarks.networks import DENSE, OTHERS, TUNED
from benchmarks.step_figures import network_row, settings_rows, shares_of_peak
from benchmarks.step_settings import VARIANTS
from benchmarks.step_turns import alternately, torch_turns
from benchmarks.tables import ROOT
from tools import pages

BUILT = {"engine": "native", "program_bytes": 1}
#: Stands in for PyTorch's process: a twin of 7 parameters, whose "times" are the length of a format's name and a count of the turns.
PEER = """
import json, sys
print(json.dumps({"parameters": 7, "formats": ["a", "bb"]}), flush=True)
for turn, line in enumerate(sys.stdin):
    print(json.dumps([len(line.strip()), turn]), flush=True)
"""


def compared(tensorflow=4.0, *, has_program=True):
    cpu = {"tensorflow": [tensorflow] * 2, "torch contiguous": [3.0] * 2, "torch channels_last": [2.0] * 2}
    cpu |= {"program": [1.0] * 2} if has_program else {}
    elapsed = {kind: [time + 1 for time in times] for kind, times in cpu.items()}
    return {"seconds": elapsed, "cpu_seconds": cpu, "parameters": 1234, "multiply_adds": 5e6, "weights_apart": None}


def test_every_file_is_a_network_of_one_group():
    files = sorted(path.stem for path in step_methods.NETWORKS.glob("[!_]*.py"))
    assert files == sorted([*TUNED, *OTHERS, DENSE])


@pytest.mark.parametrize(
    ("given", "sizes", "networks", "settings"),
    [
        ("", [*step_methods.SIZES], [*TUNED, *OTHERS], True),
        ("--sizes lstm", ["lstm"], [], False),
        ("--networks vit tuned resnet8", [], [*TUNED, "vit"], False),
        ("--settings", [], [], True),
    ],
)
def test_options_select_what_is_measured(given, sizes, networks, settings):
    arguments = step.read_arguments(given.split())
    assert (arguments.sizes, arguments.networks, arguments.settings) == (sizes, networks, settings)


@pytest.mark.parametrize(("tensorflow", "faster", "ratio"), [(4.0, "torch", 0.5), (1.25, "tensorflow", 0.8)])
def test_the_reference_is_the_faster_peer_in_its_better_format(tensorflow, faster, ratio):
    row = network_row("resnet8", BUILT, compared(tensorflow))
    assert (row["faster_peer"], row["ratio_faster_peer"], row["torch_format"]) == (faster, ratio, "channels_last")


def test_the_other_ratios_refer_to_tensorflow():
    row = network_row("118k", BUILT, compared())
    assert (row["ratio"], row["ratio_cpu"], row["aim"]) == (0.4, 0.25, 0.45)
    assert row["milliseconds"] == {"program": 2000, "tensorflow": 5000, "torch": 3000}


def test_the_page_gets_measured_and_refused_networks_and_the_settings(tmp_path, monkeypatch):
    monkeypatch.setattr("benchmarks.tables._commit", lambda: "0123abcd")
    page = tmp_path / "page.md"
    page.write_text((ROOT / "benchmarks/README.md").read_text())
    untouched = pages.standing(page, "step")
    rows = [
        network_row("resnet8", BUILT, compared()),
        network_row("vit", {"refused": "layer a|b\nis unknown"}, compared(has_program=False)),
    ]
    settings = settings_rows({name: [0.01 if name == "SGD" else 0.02] * 2 for name in VARIANTS})
    document = {
        "peak_multiply_adds": 4e9,
        "results": [row | {"of_peak": shares_of_peak(row, 4e9)} for row in rows],
        "settings": [row | BUILT for row in settings],
    }
    step_report.show(document, page)
    assert pages.standing(page, "step_networks").splitlines()[2:6] == [
        "| *tuned for* |  |  |  |  |  |  |  |  |",
        "| `resnet8` | 1,234 | 1,000 | 4,000 | 2,000 | 0.50 | <= 0.5 | C | 25% |",
        "| *others* |  |  |  |  |  |  |  |  |",
        "| `vit` | 1,234 | refused | 4,000 | 2,000 |  | <= 0.6 | layer a/b is unknown |  |",
    ]
    assert "| DP-SGD | 20.0 | 2.00 | <= 3 | C |" in pages.standing(page, "step_settings")
    assert pages.standing(page, "step") == untouched


def test_a_refusal_is_a_result(tmp_path, monkeypatch):
    (tmp_path / "odd.py").write_text("model = 3\n")
    monkeypatch.setattr(step_methods, "NETWORKS", tmp_path)
    assert "odd.py" in step_methods.build_or_refusal("odd", tmp_path)["refused"]


def test_the_peer_takes_turns_after_one_that_is_not_measured():
    with torch_turns([sys.executable, "-c", PEER], 7) as turns:
        times = alternately(turns, 2)
    assert times["seconds"] == {"torch a": [1, 1], "torch bb": [2, 2]}
    assert times["cpu_seconds"] == {"torch a": [2, 5], "torch bb": [3, 4]}


@pytest.mark.parametrize(
    ("peer", "message"), [(PEER, "has 7 trainable parameters: expected 8"), ("exit(3)", "ended with status 3")]
)
def test_a_twin_that_differs_or_fails_stops_the_run(peer, message):
    with pytest.raises(SystemExit, match=message), torch_turns([sys.executable, "-c", peer], 8):
        pass


@pytest.mark.parametrize(
    ("shape", "stack", "first", "others"),
    [
        ((8, 8, 3), lambda k: [k.Conv2D(4, 3, 2, "same"), k.DepthwiseConv2D(3)], 16 * 9 * 3 * 4, 4 * 9 * 4),
        ((5, 5, 3), lambda k: [k.SeparableConv2D(4, 3), k.Flatten(), k.Dense(2)], 9 * 9 * 3, 9 * 3 * 4 + 36 * 2),
        ((6,), lambda k: [k.Embedding(9, 3), k.LSTM(5)], 0, 6 * (3 + 5) * 4 * 5),
    ],
)
def test_multiply_adds_are_those_of_the_definitions(shape, stack, first, others):
    from keras import Input, Sequential, layers

    from benchmarks.step_count import multiply_adds

    assert multiply_adds(Sequential([Input(shape), *stack(layers)])) == 2 * first + 3 * others


def test_attention_in_a_layer_of_the_user_is_counted():
    from benchmarks.networks import text_transformer
    from benchmarks.step_count import multiply_adds

    block = 80 * (4 * 64 * 64 + 2 * 80 * 64 + 2 * 64 * 128)
    assert multiply_adds(text_transformer.model()) == 3 * (2 * block + 64 * 32 + 32 * 2)
