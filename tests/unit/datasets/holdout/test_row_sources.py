"""The sources of tables and arrays: ids that repeat, clients with one label, and stretches of ordered rows."""

from itertools import count, product

import numpy as np
import pandas as pd
import pytest

from edgetrain.arguments.given import gather_arguments
from edgetrain.arguments.opening import task_and_data
from edgetrain.common.reporter import SILENT
from edgetrain.contracts import TensorSpec
from edgetrain.datasets.arrays.client_files import NpzSource
from edgetrain.datasets.arrays.in_memory import ArraySource
from edgetrain.datasets.growth import find_table_growth
from edgetrain.datasets.holdout.known_sides import TEST, TRAINING, KnownSides, make_entries
from edgetrain.datasets.holdout.train_test_split import ImportHoldOut, StableHoldOut
from edgetrain.datasets.tables.survey import survey_tables
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.inputs.tables.packed import PackedColumn, Piece
from edgetrain.inputs.tables.persons import person_id, person_keys
from edgetrain.inputs.tables.table import Table
from edgetrain.notes import has_code
from edgetrain.tables import Columns, Number
from edgetrain.tasks.example_identity import hash_rows
from tests.helpers.fakes.tables import table_source, tables_in
from tests.helpers.fakes.tasks import edited

PLAIN = edited(("no", "yes"), x=TensorSpec(name="x", shape=(3,)))
WRITTEN = PLAIN.changed(columns=Columns(*map(Number, "abc")))
DEFAULT = ImportHoldOut(0.1, together=100)
NAMES = map("task{}".format, count())


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def visits(people=60, each=8, *, is_shuffled=True, **ids):
    """Return visits whose input `a` is the person's own number, and whose label a coin has decided for the person."""
    rng = np.random.default_rng(0)
    person = np.arange(people).repeat(each)
    frame = pd.DataFrame(rng.normal(size=(people, 3))[person], columns=[*"abc"])
    frame[["b", "c"]] += rng.normal(0, 0.05, (len(frame), 2))
    frame["label"] = rng.choice(["no", "yes"], people)[person]
    frame = frame.assign(**{name: [make(one) for one in person] for name, make in ids.items()})
    return frame.sample(frac=1, random_state=0) if is_shuffled else frame


def log(rows=2000, seed=0):
    """Return a log whose inputs drift, and whose label follows `a`."""
    drift = pd.DataFrame(np.random.default_rng(seed).normal(size=(rows + 20, 3)), columns=[*"abc"]).rolling(20).mean()
    return drift[20:].assign(label=np.where(drift.a[20:] > 0, "yes", "no"), time=pd.date_range("2024", periods=rows))


def read(data, task=None, **options):
    """Return the task, the reader's line on sources, and the training and the test parts."""
    new = {"task": task} if task else {"task": next(NAMES), "model": "trees"}
    with task_and_data(gather_arguments(data=data, **new, **options), SILENT) as (task, source):
        return task, *split(source)


def split(source):
    parts = [*source]
    assert len({part.sources is None for part in parts}) == 1
    assert not source.caveats
    note = next((note for note in source.notes if has_code(note, "sources")), None)
    return note, [part for part in parts if not part.held_out], [part for part in parts if part.held_out]


def join(parts, field="x"):
    return np.concatenate([getattr(part, field) for part in parts])


def assert_people_apart(training, test):
    assert not {*join(training)[:, 0]} & {*join(test)[:, 0]}
    assert not {*join(training, "sources")} & {*join(test, "sources")}
    assert {*join(test, "y")} == {*join(training, "y")} == {0, 1}


def assert_later(frame, test):
    """Assert that the test has the frame's last rows."""
    np.testing.assert_array_equal(np.sort(join(test)[:, 0]), np.sort(frame.a.to_numpy(np.float32)[-len(join(test)) :]))


@pytest.mark.parametrize("people", [12, 30, 240])
@pytest.mark.parametrize("make", [int, "K{:03}".format, lambda one: 500_000 + one**2], ids=["count", "code", "long"])
@pytest.mark.parametrize("name", ["patient_id", "subject#", "Subject", "engine", "Kennung"])
def test_an_id_is_no_input_and_has_one_side_and_one_client(name, make, people):
    task, note, training, test = read(visits(people, **{name: make}), clients=3)
    assert (task.columns.names, task.columns.sources) == (("a", "b", "c"), name)
    assert note == f"Rows with the same {name} stay together: {people} sources (--sources none turns this off)"
    assert_people_apart(training, test)
    assert sum(len({*part.sources}) for part in training + test) == people


@pytest.mark.parametrize(("people", "is_shuffled"), [(30, False), (240, True)])
def test_uneven_numbers_are_ids_if_a_few_inputs_describe_the_person(people, is_shuffled):
    rng = np.random.default_rng(1)
    frame = visits(people, is_shuffled=is_shuffled, nr=lambda one: one**2)
    changing = {name: rng.normal(size=len(frame)) for name in ("c", "d", "e", "f", "g")}
    frame = frame.assign(**changing, b=np.sin(99 * frame.a), label=frame.a + rng.normal(size=len(frame)))
    task, note, _, _ = read(frame)
    assert "nr" not in task.columns.names
    assert note.startswith(f"Rows with the same nr stay together: {people} sources")


@pytest.mark.parametrize(
    ("order", "constant", "found"), [("pig", 1, "pig"), ("week", 1, None), ("week", 2, "pig"), ("weight", 2, "pig")]
)
def test_an_id_with_several_constant_inputs_is_found_in_any_order(order, constant, found):
    rng = np.random.default_rng(0)
    pig, week = np.indices((72, 12)).reshape(2, -1)
    frame = pd.DataFrame({name: rng.normal(size=72)[pig] for name in ("start", "dose")[:constant]})
    frame = frame.assign(**{name: rng.normal(size=len(pig)) for name in ("feed", "water", "steps")})
    frame = frame.assign(pig=4000 + pig**2, week=week, weight=6 * week + frame.start + rng.normal(size=len(pig)))
    assert read(frame.sort_values(order, kind="stable"), label_column="weight")[0].columns.sources == found


@pytest.mark.parametrize("blank", ["", " "])
def test_a_blank_name_for_the_sources_is_refused(blank):
    with pytest.raises(UsageError, match="sources is empty: expected the name of a column, or none"):
        read(visits(), sources=blank)


def test_a_few_people_without_a_usable_column_get_a_remedy():
    frame = visits(3, patient_id=int, sex=lambda one: "fm"[one % 2])[["patient_id", "sex", "a"]]
    with pytest.raises(DataFileInvalid, match=r"fewer than 10 people .* so add a column or more rows, or describe"):
        read(frame, label_column="a")


def ordinary():
    rng = np.random.default_rng(0)
    frame = pd.DataFrame({name: rng.integers(60, size=1500) for name in ("x1", "x2", "school")})
    frame["land"] = rng.choice([*map("".join, product("ABCDEF", "UVWXY"))], 1500)
    frame["unit"] = rng.choice(["kg", "m", "l"], 1500)
    frame["x3"] = 2020 - frame.x1
    effects = frame.land.map(lambda land: ord(land[0]) * ord(land[1]) % 7)
    return frame.assign(id=range(1500), label=frame.x1 + frame.school + 9 * effects + rng.normal(size=1500))


ORDINARY = ordinary()
GRID = pd.DataFrame(product(*["abcd"] * 5), columns=[*"pqrst"])


@pytest.mark.parametrize(
    "data",
    [
        ORDINARY,
        ORDINARY.sort_values("x1"),
        ORDINARY.sort_values("label"),
        ORDINARY.sort_values(["land", "label"]),
        pd.concat([ORDINARY, ORDINARY[:30]]),
        ORDINARY.assign(label=ORDINARY.land < "C"),
        {f"site{at}": ORDINARY[at::5].assign(patient_id=range(300)) for at in range(5)},
        {f"site{at}": ORDINARY[at::12].assign(machine_id=f"M{at}") for at in range(12)},
        GRID.assign(label=(GRID.p < "c") & (GRID.q < "d")),
    ],
    ids=["plain", "by input", "by label", "in groups", "twice", "category", "restarts", "of clients", "grid"],
)
def test_data_without_sources_keep_their_inputs_and_sides(data):
    task, note, _, test = read(data)
    plain_task, _, _, plain_test = read(data, sources="none")
    assert (note, test[0].sources, task.columns.names) == (None, None, plain_task.columns.names)
    np.testing.assert_array_equal(join(test), join(plain_test))


@pytest.mark.parametrize(("schools", "chosen"), [(30, "school"), (10, "student_id")])
def test_the_coarser_id_wins_if_it_has_enough_values(schools, chosen):
    frame = visits(120, student_id="S{}".format, school=lambda one: f"K{one % schools}")
    frame["session_id"] = frame.student_id + np.where(frame.index % 2, "a", "b")
    frame["item_id"] = frame.index % 47
    assert read(frame)[0].columns.sources == chosen


def test_ids_in_any_spelling_and_file_share_a_side_and_blank_ones_do_not(tmp_path):
    frame = visits(patient=lambda one: f"P-{one + 1:03}", is_shuffled=False).reset_index(drop=True)
    for visit in range(8):
        rows = frame[visit::8]
        rows = rows.assign(patient=rows.patient.str.replace("P-0", "p ") if visit % 2 else rows.patient)
        blank = pd.DataFrame({"a": 10 + visit + np.arange(5) / 5, "b": 0, "c": 0, "label": "no"})
        pd.concat([rows, blank]).to_csv(tmp_path / f"month{visit}.csv", index=False)
    note, training, test = split(table_source(WRITTEN, tmp_path, DEFAULT))
    assert "100 sources" in note
    assert_people_apart(training, test)


@pytest.mark.parametrize("text", ["P007", "p_7", "7", "0070", "AB-12"])
def test_simple_ids_are_read_as_others_are(text):
    assert person_id(text) == person_id(f"{text} ")


def test_a_large_file_gives_the_same_keys():
    texts = np.array([f"a long prefix {number % 300}" for number in range(1000)])
    packed = PackedColumn([Piece(part) for part in np.split(texts.astype("S"), 4)])
    large, small = (Table("", "", ("id",), [cells], np.arange(1000)) for cells in (packed, texts.astype("T")))
    np.testing.assert_array_equal(person_keys(large, "id"), person_keys(small, "id"))


@pytest.mark.parametrize("task", [PLAIN, WRITTEN])
@pytest.mark.parametrize("options", [{"clients": 3}, {"clients": 3, "ignored": ("wer",)}, {"owner": "site"}])
def test_a_written_task_and_an_owner_find_the_column(tmp_path, task, options):
    visits(wer="K{}".format).to_csv(tmp_path / "all.csv", index=False)
    hold_out = StableHoldOut(0.2) if "owner" in options else DEFAULT
    note, training, test = split(table_source(task, tmp_path, hold_out, **options))
    assert "same wer" in note
    assert_people_apart(training, test)
    assert training[0].persons is None


def test_the_user_names_keeps_or_refuses_the_column_and_the_task_remembers_it():
    frame = visits(town=lambda one: "ABCDEFGHI"[one % 9], patient=int)
    task, note, _, _ = read(frame, sources="town")
    assert "town" not in task.columns.names
    assert read(frame, task)[1] == note
    assert "same town stay together: 9 sources" in note
    assert read(frame, task, sources="none")[1] is None
    task, note, _, _ = read(frame.drop(columns="town"), keep_column="patient")
    assert ("patient" in task.columns.names, note) == (True, None)
    with pytest.raises(DataFileInvalid, match="there is no column ward: expected one for --sources, or none"):
        read(frame, sources="ward")
    with pytest.raises(UsageError, match="--sources names the label"):
        read(frame, WRITTEN, sources="label")
    with pytest.raises(UsageError, match="sources is 'ward', which cannot be used with arrays"):
        read((np.zeros((50, 3)), np.arange(50) % 2), PLAIN, sources="ward")


def test_an_empty_column_names_no_sources():
    with pytest.raises(DataFileInvalid, match="--sources names patient, which is empty"):
        read(visits(patient=lambda _: ""), sources="patient")


def test_an_unnamed_id_counts_for_the_rule_of_ten(tmp_path):
    frame = visits(Kennung=int, illness=lambda one: "rare" if one < 3 else "common")
    frame.to_csv(tmp_path / "a.csv", index=False)
    assert [*survey_tables(tables_in(tmp_path)).columns.columns[-1].values] == ["common"]


def test_an_update_takes_no_new_id_as_an_input(tmp_path):
    visits(subject=int).assign(pulse=np.arange(480) % 7 / 2).to_csv(tmp_path / "a.csv", index=False)
    growth = find_table_growth(WRITTEN, tables_in(tmp_path))
    assert ([one.name for one in growth.columns], [*growth.left_out]) == (["pulse"], ["subject"])


def test_row_numbers_that_logs_share_are_no_ids():
    frame = log(600).drop(columns="time").assign(No=range(1, 601))
    assert "the last stretches" in read({"north": frame, "south": frame.assign(c=frame.c + 0.01)})[1]


def test_a_given_test_table_has_the_keys_of_its_ids():
    frame = visits(patient_id=int)
    _, _, training, (test,) = read(frame[frame.patient_id < 45], test=frame[frame.patient_id >= 40])
    assert len({*test.sources}) == 20
    assert len({*test.sources} & {*join(training, "sources")}) == 5


def test_with_public_values_a_client_decides_alone(tmp_path):
    single = visits(200, 1, patient=lambda one: one + 1000)
    single.to_csv(tmp_path / "b.csv", index=False)
    apart = ImportHoldOut(0.2, is_apart=True)
    _, _, (alone,) = split(table_source(WRITTEN, tmp_path, apart))
    visits(patient=int).to_csv(tmp_path / "a.csv", index=False)
    _, training, test = split(table_source(WRITTEN, tmp_path, apart))
    assert_people_apart(training[:1], test[:1])
    np.testing.assert_array_equal(test[1].x, alone.x)


def test_clients_are_sources_only_if_they_give_their_labels_away():
    frame = visits(30, 20, patient="P{}".format)
    _, note, training, test = read(frame, client_column="patient")
    assert "each client's examples stay together: 30 sources" in note
    assert_people_apart(training, test)
    assert read(frame.assign(label=frame.index % 2), client_column="patient")[1] is None
    noise = np.random.default_rng(0).normal(size=(600, 3))
    dealt = {f"c{at}": (noise[at::12] + at % 2, np.full(50, at % 2)) for at in range(12)}
    assert split(ArraySource(PLAIN, dealt, DEFAULT))[0] is None


def test_an_array_of_ids_gives_the_sources(tmp_path):
    frame = visits(subject=int)
    np.savez(tmp_path / "a.npz", x=frame[[*"abc"]], y=1 * (frame.label == "yes"), subject=frame.subject)
    note, training, test = split(NpzSource(PLAIN, tmp_path, DEFAULT))
    assert "same subject" in note
    assert_people_apart(training, test)
    with pytest.raises(DataFileInvalid, match="has no array who: expected one for --sources"):
        NpzSource(PLAIN, tmp_path, ImportHoldOut(sources="who"))


@pytest.mark.parametrize("form", ["in order", "shuffled", "no clock", "arrays", "last"])
def test_a_log_is_tested_on_its_last_runs(form):
    frame = log()
    data = {
        "shuffled": frame.sample(frac=1, random_state=0),
        "no clock": frame.drop(columns="time"),
        "arrays": (frame[[*"abc"]].to_numpy(), 1 * (frame.label == "yes").to_numpy()),
        "last": {"only": frame},
    }.get(form, frame)
    _, note, training, test = read(data, PLAIN if form == "arrays" else WRITTEN, test_last=form == "last" or None)
    assert "the last stretches of them are tested" in note
    assert_later(frame, test)
    tested = len(join(test))
    assert 150 < tested < 300
    assert frame.label.iloc[-tested] != frame.label.iloc[-tested - 1]
    assert 4 <= len({*join(test, "sources")}) <= 15
    assert not {*join(training, "sources")} & {*join(test, "sources")}


@pytest.mark.parametrize("is_shuffled", [False, True])
def test_series_that_share_a_clock_are_tested_on_the_same_later_times(is_shuffled):
    frame = pd.concat([log(600, seed).assign(zone="ABCD"[seed]) for seed in range(4)], ignore_index=True)
    frame["label"] = frame.a + frame.b
    _, _, _, test = read(frame.sample(frac=1, random_state=0) if is_shuffled else frame)
    assert_later(frame.sort_values("time", kind="stable"), test)
    assert len(join(test)) % 4 == 0


@pytest.mark.parametrize("is_by_class", [False, True])
def test_blocks_without_an_id_stay_whole_and_every_class_is_tested(is_by_class):
    frame = visits(40, 30, is_shuffled=False)
    _, _, training, test = read(frame.sort_values("label", kind="stable") if is_by_class else frame)
    assert_people_apart(training, test)


def test_small_clients_show_their_blocks_together():
    frame = visits(150, 6, is_shuffled=False, ward=lambda one: f"w{one // 5}")
    _, _, training, test = read(frame, client_column="ward")
    assert_people_apart(training, test)
    single = visits(900, 1, ward=lambda one: f"w{one // 30}")
    assert read(single.sort_values(["label", "a"]), client_column="ward")[1] is None


def test_a_log_that_changes_is_never_tested_on_trained_rows():
    frame = log(3000)
    x, y = frame[[*"abc"]].to_numpy(np.float32), 1 * (frame.label == "yes").to_numpy()
    known = KnownSides()
    trained = set()
    for rows, share in ((2000, 0.1), (2010, 0.1), (2050, 0.3), (3000, 0.1)):
        source = ArraySource(PLAIN, {"a": (x[:rows], y[:rows])}, ImportHoldOut(share))
        source.earlier_sides = known
        _, (training,), (test,) = split(source)
        assert not trained & {*hash_rows(test.x).tolist()}
        assert_later(frame[:rows], [test])
        trained |= {*hash_rows(training.x).tolist()}
        entries = make_entries(hash_rows(training.x), TRAINING, True), make_entries(hash_rows(test.x), TEST, False)
        known = known.merge(KnownSides(np.concatenate(entries)))
    assert len(trained) > 2600


def test_logs_behind_a_whole_batch_of_shuffled_clients_are_tested_on_their_last_rows(monkeypatch):
    monkeypatch.setattr("edgetrain.datasets.holdout.row_sources.MAX_CLIENTS", 3)
    frames = {f"c{seed}": log(seed=seed).drop(columns="time") for seed in range(6)}
    shuffled = {client: frames[client].sample(frac=1, random_state=0) for client in ("c0", "c1", "c2")}
    _, note, _, tested = read(frames | shuffled, WRITTEN)
    assert "last stretches" in note
    for client in ("c3", "c4", "c5"):
        x = join([part for part in tested if part.client == client])
        assert np.allclose(np.sort(x[:, 0]), np.sort(frames[client].a[-len(x) :]), atol=1e-6)


def test_ids_that_repeat_only_in_later_tables_keep_their_rows_together(monkeypatch):
    monkeypatch.setattr("edgetrain.datasets.tables.row_ids.MAX_CELLS", 1)
    monkeypatch.setattr("edgetrain.datasets.holdout.row_sources.MAX_CLIENTS", 2)
    frames = {f"c{at}": visits(each=1 if at < 2 else 8, patient_id=f"P{at}{{:03}}".format) for at in range(4)}
    for at, frame in enumerate(frames.values()):
        frame["a"] += at
    _, note, trained, tested = read(frames, WRITTEN)
    assert "patient_id" in note
    for client in ("c2", "c3"):
        sides = [{*join([part for part in parts if part.client == client])[:, 0]} for parts in (trained, tested)]
        assert all(sides)
        assert not sides[0] & sides[1]
