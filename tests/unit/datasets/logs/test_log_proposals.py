"""The task that is generated for logs."""

import numpy as np
import pandas as pd
import pytest

from edgetrain import DataOptions
from edgetrain.datasets.from_options import open_named_data
from edgetrain.datasets.kinds import TaskRequest, load_propose_module
from edgetrain.datasets.tables.source import count_examples
from edgetrain.errors import UsageError
from edgetrain.inputs import Windows
from edgetrain.inputs.registry import choose_kind

ROWS = np.arange(400)
LOG = pd.DataFrame(
    {"time": ROWS * 20, "a": np.sin(ROWS / 9), "T": 20 + np.cos(ROWS / 7), "label": np.where(ROWS < 200, "sit", "walk")}
)


@pytest.fixture
def propose(tmp_path):
    def run(log, **given):
        log.to_csv(tmp_path / "one.csv", index=False)
        options = DataOptions(csv=tmp_path, **given)
        request = TaskRequest(file=tmp_path / "moves.py", folder=open_named_data(options), options=options, say=print)
        return load_propose_module(choose_kind("csv", given)).propose_task(request)

    return run


def read_settings(proposal):
    exec(proposal.source, names := {})  # noqa: S102
    return names["input_kind"]


def test_sensors_with_rows_and_clocks_of_their_own_get_the_fastest_rate_and_no_clock_as_a_channel(propose):
    fast = LOG.drop(columns="T").assign(elapsed=ROWS / 50)
    slow = LOG.drop(columns="a").assign(time=LOG.time + 7, elapsed=ROWS / 50 - 0.1)[::2]
    settings = read_settings(propose(pd.concat([fast, slow]).sort_values("time"), window="1s", hop="200ms"))
    assert settings == Windows(channels=("a", "T"), rate=50, length=50, hop=10, time_unit="ms", label_at="mean")


def test_the_fastest_sensor_is_found_behind_all_rows_of_a_slow_one(propose):
    def make_rows(column, count, step):
        rows = np.arange(count)
        labels = np.where(rows < count / 2, "sit", "walk")
        return pd.DataFrame({"time": rows * step, column: np.sin(rows / 9), "label": labels})

    log = pd.concat([make_rows("T", 11_000, 40), make_rows("a", 22_000, 20)])
    assert read_settings(propose(log, window="1s")).rate == 50
    assert read_settings(propose(log[::-1].sort_values("time"), window="1s")).rate == 50


def test_neither_a_temperature_nor_a_counter_is_taken_for_the_clock(propose):
    with pytest.raises(UsageError, match="--time-column with its name, or --rate"):
        propose(LOG.assign(time=ROWS), window="1s")
    settings = read_settings(propose(LOG.assign(time=ROWS), window="1s", rate="20"))
    assert settings == Windows(channels=("a", "T"), rate=20, length=20, hop=10, time_column=None, label_at="mean")


def test_a_task_with_bounds_is_the_same_for_other_readings_and_its_windows_do_not_overlap(propose):
    public = {"window": "1s", "rate": "50", "classes": "sit,walk,run", "bounds": ["a=-2:2"]}
    proposal = propose(LOG, **public)
    assert proposal.source == propose(LOG.assign(a=LOG.a * 9 + 1, time=ROWS / 70)[:150], **public).source
    assert 'kind="public"' in proposal.source
    settings = read_settings(proposal)
    assert settings.hop == settings.length
    assert "one window of 1 s" in settings.describe_protection(by_owners=False)
    assert settings.explain_shared_data(by_owners=False) is None
    assert "in up to 3 of them" in settings.model_copy(update={"hop": 20}).explain_shared_data(by_owners=False)


@pytest.mark.parametrize(
    ("given", "message"),
    [
        ({"window": "128"}, "a duration with its unit"),
        ({"window": "10min", "rate": "50"}, r"30,000 samples at 50 Hz: expected 8 to 4,096, which is 0.16s to 81.92s"),
        ({"window": "1s", "hop": "1ms"}, "at least one sample"),
        ({"window": "1s", "rate": "fast"}, "the rows in a second"),
        ({"window": "1s", "bounds": ["a=0:1"]}, "needs --rate"),
    ],
)
def test_an_option_that_does_not_fit_is_named(propose, given, message):
    with pytest.raises(UsageError, match=message):
        propose(LOG, **given)


def test_only_a_log_gets_the_hint_at_windows(propose):
    tables = LOG, LOG.drop(columns="time"), LOG.sample(frac=1, random_state=0)
    assert ["--window" in " ".join(propose(table).reasons) for table in tables] == [True, True, False]


@pytest.mark.parametrize("end", ["8000,0.", "8000,0.5,20,wa"])
def test_a_last_line_that_is_cut_off_does_not_change_the_task(propose, tmp_path, end):
    (other := tmp_path / "two.csv").write_text(LOG.to_csv(index=False))
    whole = propose(LOG, window="1s").source
    other.write_text(other.read_text() + end)
    assert propose(LOG, window="1s").source == whole


def test_a_device_counts_the_rows_of_a_log_that_is_still_written(tmp_path):
    (tmp_path / "one.csv").write_text(LOG.to_csv(index=False) + "8000,0.")
    assert count_examples(open_named_data(DataOptions(csv=tmp_path)), print) == len(LOG)


def test_a_counter_with_a_gap_is_no_clock_either(propose):
    settings = read_settings(propose(LOG.assign(time=ROWS), window="1s", rate="20", missing="0"))
    assert settings.time_column is None


def test_a_column_of_ids_is_no_channel_unless_it_is_kept(propose):
    log = LOG.assign(subject=ROWS // 50 % 5, battery=90 - ROWS // 100)
    assert read_settings(propose(log, window="1s")).channels == ("a", "T", "battery")
    assert "subject" in read_settings(propose(log, window="1s", keep_column="subject")).channels
