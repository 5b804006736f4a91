"""Labelled logs become clients' windows. Each reading here is its row's number, so a window shows its rows."""

import numpy as np
import pytest

from edgetrain import limits
from edgetrain.contracts import ClientSettings, InputSpec, TaskSpec, TensorSpec
from edgetrain.datasets.holdout.known_sides import NOTHING_KNOWN, TEST, TRAINING, KnownSides, make_entries
from edgetrain.datasets.holdout.train_test_split import HoldOut, ImportHoldOut, StableHoldOut
from edgetrain.datasets.one_client import make_reader_task
from edgetrain.datasets.opening import FolderOptions, open_folder
from edgetrain.datasets.tables.files import TableOptions
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.inputs import Windows
from edgetrain.tasks.example_identity import hash_rows

SETTINGS = Windows(channels=("a",), rate=10, length=16, hop=8, label_at="mean")
NO_TEST = HoldOut(0)


def write_log(path, labels, first=0):
    path.parent.mkdir(exist_ok=True)
    path.write_text("time,a,label\n" + "".join(f"{at / 10},{at},{label}\n" for at, label in enumerate(labels, first)))


def open_logs(folder, hold_out=NO_TEST, labels=("sit", "walk"), given=None, **options):
    has_classes = len(labels) > 1
    spec = TaskSpec(
        task="moves",
        title="Moves",
        model="model",
        program_batch=1,
        x=TensorSpec(name="x", shape=SETTINGS.shape),
        y=(TensorSpec(name="y", shape=() if has_classes else (1,)),),
        weights=(TensorSpec(name="bias", shape=(1,)),),
        labels=labels,
        kind="classification" if has_classes else "regression",
        loss="softmax_cross_entropy" if has_classes else "mean_squared_error",
        client=ClientSettings(),
        input_spec=InputSpec(kind=SETTINGS.to_json()),
    )
    tables = TableOptions(**options)
    chosen = FolderOptions(
        owner=tables.owner, clients=tables.clients, hold_out=hold_out, tables=tables, input_options=given or {}
    )
    return open_folder(folder, chosen).source(make_reader_task(spec))


def collect_rows(parts, *, held_out):
    return {row for part in parts if part.held_out == held_out for row in part.x.ravel().tolist()}


def test_a_window_has_one_class_and_no_row_without_a_label(tmp_path):
    write_log(tmp_path / "one.csv", ["sit"] * 27 + ["walk"] * 20 + [""] + ["walk"] * 16 + ["sit"] * 15)
    (part,) = source = open_logs(tmp_path)
    assert (part.x[:, 0, 0].tolist(), part.y.tolist()) == ([0, 8, 27, 48], [0, 0, 1, 1])
    assert "Skipped rows in stretches that give no window: 15 (one.csv)" in source.notes


def test_a_windows_number_is_the_mean_of_those_in_it(tmp_path):
    write_log(tmp_path / "one.csv", [{0: 1.5, 15: 2.5, 16: 9.5}.get(row, "") for row in range(48)])
    (part,) = open_logs(tmp_path, labels=("label",))
    assert part.y.tolist() == [[2], [6], [9.5]]


def test_clients_are_files_or_folders_and_a_file_may_be_one_window(tmp_path):
    for at, name in enumerate(["north/1.csv", "north/2.csv", "south.csv"]):
        write_log(tmp_path / name, ["sit"] * 16, 16 * at)
    assert {part.client: part.x[:, 0, 0].tolist() for part in open_logs(tmp_path)} == {"north": [0, 16], "south": [32]}


def test_a_column_separates_the_rows_of_clients_or_persons(tmp_path):
    rows = "".join(f"{at // 2 / 10},{at},sit,{'pq'[at % 2]}\n" for at in range(32))
    (tmp_path / "all.csv").write_text("time,a,label,who\n" + rows)
    expected = {"p": [*range(0, 32, 2)], "q": [*range(1, 32, 2)]}
    assert {part.client: part.x.ravel().tolist() for part in open_logs(tmp_path, client_column="who")} == expected
    (part,) = open_logs(tmp_path, owner="site", person_column="who")
    assert (sorted(part.x[..., 0].tolist()), len({*part.persons})) == ([*expected.values()], 2)


@pytest.mark.parametrize(
    ("hold_out", "options"),
    [(ImportHoldOut(0.2), {}), (ImportHoldOut(0.2), {"clients": 3}), (StableHoldOut(0.3), {"owner": "site"})],
)
def test_the_test_set_has_each_class_and_no_trained_row_also_after_the_log_has_grown(tmp_path, hold_out, options):
    known = NOTHING_KNOWN
    trained = set()
    tested = set()
    sizes = []
    for more in (0, 0, 900):
        write_log(tmp_path / "one.csv", ["sit"] * 900 + ["walk"] * (900 + more))
        source = open_logs(tmp_path, hold_out, **options)
        source.earlier_sides = known
        parts = [*source]
        earlier = tested
        tested = collect_rows(parts, held_out=True)
        trained |= collect_rows(parts, held_out=False)
        assert earlier <= tested
        assert not tested & trained
        assert {label for part in parts if part.held_out for label in part.y} == {0, 1}
        entries = [make_entries(hash_rows(part.x), TEST if part.held_out else TRAINING, False) for part in parts]
        known = known.merge(KnownSides(np.concatenate(entries)))
        sizes.append(len(tested))
    assert 300 < sizes[0] == sizes[1] < sizes[2] < len(trained)


def test_a_class_with_a_single_short_stretch_is_trained_on(tmp_path):
    write_log(tmp_path / "one.csv", ["sit"] * 200 + ["walk"] * 24)
    training, _ = open_logs(tmp_path, ImportHoldOut(0.2))
    assert training.y.sum() == 2


def test_another_window_and_too_many_or_no_windows_are_refused(tmp_path, monkeypatch):
    write_log(tmp_path / "one.csv", ["sit"] * 99)
    with pytest.raises(UsageError, match=r"--window is 2s, and task moves has 1\.6s"):
        open_logs(tmp_path, given={"window": "2s"})
    monkeypatch.setattr(limits, "MAX_WINDOWS_BYTES", 640)
    with pytest.raises(DataFileInvalid, match="about 12: expected at most 10 on this machine; use a longer hop"):
        list(open_logs(tmp_path, given={"window": "1600ms"}))
    write_log(tmp_path / "one.csv", ["sit", "walk"] * 50)
    with pytest.raises(DataFileInvalid, match=r"no whole window.*with one label"):
        list(open_logs(tmp_path))


@pytest.mark.parametrize("end", ["3.2,3", "3.2,32,wa"])
def test_a_last_line_that_is_cut_off_is_no_row_and_no_class(tmp_path, end):
    write_log(path := tmp_path / "one.csv", ["sit"] * 16 + ["walk"] * 16)
    path.write_text(path.read_text() + end)
    (part,) = source = open_logs(tmp_path)
    assert part.y.tolist() == [0, 1]
    assert "Skipped last lines that are cut off: one.csv, line 34" in source.notes


@pytest.mark.parametrize("labels", [("sit", "walk"), ("label",)])
def test_windows_and_sides_do_not_depend_on_pieces_or_on_the_disk(tmp_path, monkeypatch, labels):
    rng = np.random.default_rng(0)
    times = rng.choice([0.1, 0.04, 0, -0.15, 3, -9], 900, p=[0.88, 0.07, 0.02, 0.02, 0.005, 0.005]).cumsum()
    lines = (f"{time:.2f},{at if at % 97 else ''},{['0', '1', ''][at // 130 % 3]}\n" for at, time in enumerate(times))
    (tmp_path / "one.csv").write_text("time,a,label\n" + "".join(lines))

    def read():
        source = open_logs(tmp_path, ImportHoldOut(0.2), labels)
        return [(part.held_out, part.x[:].tolist(), part.y.tolist()) for part in source], sorted(source.notes)

    expected = read()
    monkeypatch.setattr("edgetrain.inputs.logs.rows.PIECE_CELLS", 23)
    monkeypatch.setattr("edgetrain.common.spool.MEMORY_BYTES", 0)
    assert [len(y) > 5 for _, _, y in expected[0]] == [True, True]
    assert read() == expected


def test_logs_are_cut_once_although_their_clients_are_listed_first(tmp_path, monkeypatch):
    write_log(tmp_path / "one.csv", ["sit"] * 40)
    source = open_logs(tmp_path)
    assert source.list_clients() == {"one"}
    monkeypatch.setattr("edgetrain.datasets.logs.window_source.cut_labelled", None)
    assert collect_rows(source, held_out=False) == {*range(40)}
