"""An example stays on its side from import to import, its copies share that side,
and what overlap remains is counted.
"""

import base64
import json
import shutil
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from edgetrain import keys
from edgetrain.common.reporter import SILENT
from edgetrain.contracts import InputSpec, Lineage, Manifest, TaskOrigin, TensorSpec
from edgetrain.datasets.arrays.in_memory import ArraySource, WithTestSet
from edgetrain.datasets.boxes.images import ImageSource
from edgetrain.datasets.from_options import choose_source, with_test_clients
from edgetrain.datasets.holdout.known_sides import TEST, TRAINING, UNKNOWN
from edgetrain.datasets.holdout.new_sources import select_examples
from edgetrain.datasets.holdout.train_test_split import HoldOut, ImportHoldOut, StableHoldOut
from edgetrain.datasets.options import DataOptions
from edgetrain.datasets.sources import ClientPart
from edgetrain.datasets.synthetic.scenes import GeneratedScenes
from edgetrain.errors import UsageError
from edgetrain.federated import weights
from edgetrain.importing import task_data
from edgetrain.importing.client_data import SMALL_TEST, import_clients
from edgetrain.importing.client_tests import hold_out
from edgetrain.importing.imports import list_import_notes
from edgetrain.importing.side_history import update_history
from edgetrain.inputs.tables.columns import Category, Columns, Number, Text
from edgetrain.inputs.tables.tokens import Tokenizer
from edgetrain.operating.erasure.erase import erase_client
from edgetrain.predicting.trained_examples import TrainedExamples
from edgetrain.server.state.current_task import read_index
from edgetrain.server.state.selected_rows import keep_selected
from edgetrain.server.validation.new_tests import NotComparable, find_known_tests, knows_client_tests
from edgetrain.storage.base import write_record
from edgetrain.tasks.base import Examples
from edgetrain.tasks.example_identity import hash_rows, hold_out_rows
from edgetrain.tasks.registry import get_task
from tests.helpers.fakes.federation import memory_federation
from tests.helpers.fakes.programs import SPEC
from tests.helpers.sentences import LENGTH, TOKENIZER

TASK = get_task("digits").changed(x=TensorSpec(name="x", shape=(6,)), x_range=None, labels=("no", "yes"))
DETECTION = get_task("detection").changed(validation_share=0.2)
RNG = np.random.default_rng(1)
#: An example's first number is its position here.
X = np.column_stack([np.arange(1500), RNG.normal(size=(1500, 5))]).astype(np.float32)
Y = RNG.integers(2, size=1500)
USUAL = ImportHoldOut(0.1, 0, 100)
APART = replace(USUAL, is_apart=True)
#: Two columns with three categories each.
FEW = np.eye(3, dtype=np.float32)[np.random.default_rng(0).integers(3, size=(1500, 2))].reshape(-1, 6)


@pytest.fixture
def federation():
    return memory_federation()


def source(rows, clients=2, rule=USUAL, x=X):
    parts = np.array_split(np.asarray(rows), clients)
    return ArraySource(TASK, {f"c{at}": (x[own], Y[own]) for at, own in enumerate(parts)}, rule)


def imported(federation, *arguments, **more):
    return import_clients(federation, TASK, source(*arguments, **more))


def stored(federation, members):
    return np.concatenate([weights.decode(federation.data.get(one.key))["x"] for one in members])


def sides(federation, index):
    return tuple({*stored(federation, members)[:, 0].tolist()} for members in (index.clients, index.client_tests))


def train(federation, index, version=1, **lineage):
    lineage["dataset_id"] = index.dataset_id
    made = Manifest(task=index.task, version=version, created_at=str(version), files=(), metrics={}, lineage=lineage)
    write_record(federation.models, keys.model_file(index.task, version, keys.MANIFEST_FILE), made)
    return made


class Visits(ArraySource):
    """Five consecutive rows are one patient's, and are divided as if they were not."""

    def __iter__(self):
        return (replace(part, sources=part.x[:, 0].astype(np.int64) // 5) for part in super().__iter__())


def test_a_source_is_remembered_with_its_lowest_side_and_moves_as_a_whole(federation):
    train(federation, index := import_clients(federation, TASK, Visits(TASK, {"c": (X, Y)}, ImportHoldOut(0.8))))
    patients = np.arange(301, dtype=np.uint64)
    trained = np.isin(patients, np.array([*sides(federation, index)[0]]) // 5)
    known = update_history(federation, TASK.name).known
    for found in (known.find(patients), known.find(patients, owner="c")):
        assert found["trained"].tolist() == trained.tolist()
        assert found["side"].tolist() == [*np.where(trained, TRAINING, TEST)[:-1], UNKNOWN]
    whole = np.repeat(~trained[:-1], 5)
    moved = known.with_share(0.8, 0.1).find(hash_rows(X))["side"][whole].reshape(-1, 5)
    assert {*map(tuple, moved)} == {(TRAINING,) * 5, (TEST,) * 5}


class ByPatient(Visits):
    """Every second patient is tested."""

    def __iter__(self):
        for part in super().__iter__():
            for is_tested in (False, True):
                yield replace(select_examples(part, part.sources % 2 == is_tested), held_out=is_tested)


def measured_on(federation, index, *versions):
    index = index.without_tests(find_known_tests(index, versions, federation.models.get))
    x = weights.decode(keep_selected(federation.data.get(index.test.key), index.test))["x"]
    assert len(x) == index.test_examples
    return {*x[:, 0].tolist()}


def test_an_import_holds_out_what_a_site_does_in_any_order_and_for_any_clients(federation):
    at_site = {*np.flatnonzero(StableHoldOut(0.2).mark_tests("site", X[:500])).tolist()}
    assert sides(federation, imported(federation, range(500)))[1] == at_site
    assert sides(federation, imported(federation, range(499, -1, -1), 7))[1] == at_site


@pytest.mark.parametrize("first", [USUAL, HoldOut(0.1, 0, 100)], ids=["by content", "of an earlier release"])
@pytest.mark.parametrize("count", [503, 1500])
def test_sides_survive_growth_another_order_other_clients_and_another_seed(federation, first, count):
    train(federation, index := imported(federation, range(500), rule=first))
    again = range(count - 1, -1, -1), 5, ImportHoldOut(0.1, 3, 100)
    later = imported(federation, *again)
    for before, after in zip(sides(federation, index), sides(federation, later), strict=True):
        assert before <= after
    assert (later.caveats, later.trained_tests) == ((), {})
    train(federation, later, 2)
    assert imported(federation, *again) == later


def test_an_earlier_releases_sides_stay_before_any_training_but_a_seed_still_has_its_effect(federation):
    tested = sides(federation, imported(federation, range(500), rule=HoldOut(0.1, 0, 100)))[1]
    for count in (510, 520):
        assert tested <= sides(federation, imported(federation, range(count)))[1]
    assert not tested <= sides(federation, imported(federation, range(520), rule=ImportHoldOut(0.1, 1, 100)))[1]


def test_rows_that_return_are_remembered_without_reading_their_data_set_again(federation):
    train(federation, first := imported(federation, range(300)))
    trained = sides(federation, first)[0]
    train(federation, imported(federation, range(300, 600)), 2)
    federation.data.delete([*federation.data.versions(keys.dataset_prefix(TASK.name, first.dataset_id))])
    assert trained <= sides(federation, imported(federation, range(600), rule=ImportHoldOut(0.1, 5, 100)))[0]


@pytest.mark.parametrize(("rule", "share"), [(ImportHoldOut(0.5), 0.5), (ImportHoldOut(0.4, last=True), 0.4)])
def test_what_the_user_moves_into_the_test_set_does_not_count_for_earlier_models(federation, rule, share):
    live = train(federation, first := imported(federation, range(1500)))
    later = imported(federation, range(1500), rule=rule)
    tested = sides(federation, later)[1]
    assert len(tested) == pytest.approx(1500 * share, rel=0.15)
    known = tested & sides(federation, first)[0]
    assert f"up to {len(known)} of the {len(tested)} test examples" in list_import_notes(later)[-1]
    assert imported(federation, range(1500), rule=rule) == later
    anew = train(federation, later, 2)
    continued = train(federation, later, 3, base_version=1)
    with_thresholds = train(federation, later, 4, weights_of=3)
    assert measured_on(federation, later, anew) == tested
    for versions in ([live], [continued], [with_thresholds], [anew, live]):
        assert measured_on(federation, later, *versions) == tested - known


def test_too_few_new_examples_give_no_figure(federation):
    live = train(federation, imported(federation, range(500)))
    later = imported(federation, range(500), rule=ImportHoldOut(0.2, last=True))
    assert "they are not comparable" in list_import_notes(later)[-1]
    with pytest.raises(NotComparable, match=r"version 1 has trained on \d+ of the 100 test examples"):
        measured_on(federation, later, live)


def test_a_version_knows_the_sources_and_the_clients_that_it_has_trained_on(federation):
    live = train(federation, imported(federation, range(0, 750, 5), 1, ImportHoldOut(0.01)))
    known = {row // 5 for row in sides(federation, read_index(federation.data, TASK.name))[0]}
    later = import_clients(federation, TASK, ByPatient(TASK, {"c0": (X, Y)}, ImportHoldOut(0)))
    tested = sides(federation, later)[1]
    assert measured_on(federation, later, live) == {row for row in tested if row // 5 not in known} != tested
    whole = with_test_clients(source(range(1000, 1500), 5, ImportHoldOut(0)), "c0,c1", 0)
    assert measured_on(federation, import_clients(federation, TASK, whole), live) == {*range(1100, 1200)}


def test_an_erasure_keeps_which_test_examples_a_version_knows(federation):
    live = train(federation, imported(federation, range(1500), 3))
    new = measured_on(federation, imported(federation, range(1500), 3, ImportHoldOut(0.5)), live)
    erase_client(federation, TASK.name, "c0")
    assert measured_on(federation, read_index(federation.data, TASK.name), live) == {row for row in new if row >= 500}


def test_an_index_with_only_a_caveat_makes_other_versions_not_comparable_until_the_next_import(federation):
    live = train(federation, imported(federation, range(1500)))
    later = imported(federation, range(1500), rule=ImportHoldOut(0.5))
    caveat = "Models of other imports have trained on 600 of the 750 test examples"
    stored = later.model_copy(update={"dataset_id": "stored", "trained_tests": {}, "earlier_caveats": (caveat,)})
    task_data.make_current(federation.data, task_data.store_index(federation.data, stored))
    with pytest.raises(NotComparable, match="nothing shows"):
        measured_on(federation, stored, live)
    again = imported(federation, range(1500), rule=ImportHoldOut(0.5))
    assert measured_on(federation, again, live) == measured_on(federation, later, live)


def test_a_smaller_share_takes_a_part_of_the_test_set(federation):
    train(federation, first := imported(federation, range(1500), rule=HoldOut(0.4)))
    tested = sides(federation, imported(federation, range(1500), rule=ImportHoldOut(0.1)))[1]
    assert tested < sides(federation, first)[1]
    assert len(tested) == pytest.approx(150, rel=0.2)


def test_data_that_were_all_trained_on_still_get_a_test_set(federation):
    train(federation, first := imported(federation, range(500), rule=HoldOut(0.2)))
    later = imported(federation, sorted(map(int, sides(federation, first)[0])))
    assert later.find_trained_tests(first.dataset_id) == 2**later.test_examples - 1


def test_a_damaged_earlier_data_set_does_not_stop_an_import(federation):
    train(federation, first := imported(federation, range(100)))
    body = federation.data.get(first.clients[0].key)
    federation.data.put(first.clients[0].key, b"damaged")
    assert imported(federation, range(120)).trained_tests == {first.dataset_id: None}
    federation.data.put(first.clients[0].key, body)
    assert imported(federation, range(130)).trained_tests == {}


def with_own_test(federation, rows, test):
    clients = source(rows, rule=ImportHoldOut(0, sources="none"))
    return import_clients(federation, TASK, WithTestSet(TASK, clients, (X[test], Y[test])))


def test_training_examples_in_an_own_test_set_do_not_count(federation):
    assert with_own_test(federation, range(100), slice(100, 150)).caveats == ()
    index = with_own_test(federation, range(100), slice(90, 150))
    assert (measured_on(federation, index), index.caveats) == ({*range(100, 150)}, ())
    assert "copies of them train: 10 of 60" in index.notes[-1]
    assert "copies of 60 of the 60 test" in with_own_test(federation, range(100), slice(60)).caveats[0]


def test_clients_own_test_sets_take_untrained_examples_first(federation):
    live = train(federation, with_own_test(federation, range(0, 200, 2), slice(500, 550)))
    with_own_test(federation, range(200), slice(500, 550))
    index = hold_out(federation, TASK.name, 0.6, 0)
    assert {*range(1, 200, 2)} < sides(federation, index)[1]
    assert knows_client_tests(index, live, federation.models.get)
    assert not knows_client_tests(index, train(federation, index, 2), federation.models.get)


def select_new(federation, version, x):
    """Return the rows of `x` that an evaluation on files measures, or None if it cannot check them."""
    trained = TrainedExamples.read(federation.data, federation.models, version)
    is_new = trained.select_new([ClientPart("local", False, x, Y[: len(x)])])
    return np.flatnonzero(is_new).tolist() if trained.is_checked else None


def test_an_evaluation_on_files_leaves_out_what_the_version_and_its_base_were_trained_on(federation):
    first = train(federation, with_own_test(federation, range(100), slice(500, 550)))
    second = train(federation, with_own_test(federation, range(100, 200), slice(500, 550)), 2, base_version=1)
    assert select_new(federation, first, X[:300]) == [*range(100, 300)]
    assert select_new(federation, second, X[:300]) == [*range(200, 300)]
    assert select_new(federation, second, X[400:600]) == [*range(200)]
    assert select_new(federation, first.model_copy(update={"lineage": Lineage()}), X[:100]) is None
    with pytest.raises(UsageError, match="trained on 200 of these 220 examples"):
        select_new(federation, second, X[:220])


def count_measured(x, y, trained, tested):
    """Return how many rows an import with its own test set measures, and how many an evaluation on files does."""
    federation = memory_federation()
    clients = ArraySource(TASK, {"c": (x[trained], y[trained])}, ImportHoldOut(0, sources="none"))
    index = import_clients(federation, TASK, WithTestSet(TASK, clients, (x[tested], y[tested])))
    known = TrainedExamples.read(federation.data, federation.models, train(federation, index))
    is_new = known.select_new([ClientPart("local", False, x[tested], y[tested])])
    return index.test_examples, is_new.sum(), known.is_checked


def test_rows_that_are_equal_by_chance_count_in_an_import_and_on_files():
    x = X.copy()
    x[::3] = X[::3][np.random.default_rng(0).integers(100, size=500)]
    assert count_measured(x, Y, slice(1000), slice(1000, None)) == (500, 500, False)
    # Far more equal rows than chance explains are copies.
    on_import, on_files, is_checked = count_measured(x, Y, slice(1000), slice(200, 1200))
    assert (on_import, is_checked) == (on_files, True)
    assert on_files == (~np.isin(x[200:1200, 0], x[:1000, 0])).sum()


@pytest.mark.parametrize("times", [1, 2])
def test_a_copy_with_another_label_counts_neither_in_an_import_nor_on_files(times):
    rows = np.concatenate([np.arange(300).repeat(times), np.arange(200, 500)])
    y = Y[rows]
    y[0] = 1 - y[0]  # one mistake does not make doubled rows look like chance
    y[-300:-250] = 1 - y[-300:-250]
    assert count_measured(X[rows], y, slice(-300), slice(-300, None)) == (200, 200, True)


def test_erasure_forgets_only_that_client(federation):
    train(federation, imported(federation, range(300), 3))
    assert len(update_history(federation, TASK.name).known) == 300
    erase_client(federation, TASK.name, "c1")
    assert not [*federation.data.versions(keys.known_sides(TASK.name))]
    assert len(update_history(federation, TASK.name).known) == 200


@pytest.mark.parametrize(("first", "known"), [(USUAL, []), (HoldOut(0.1, 0, 100), [None])])
def test_an_erased_client_that_returns_with_other_sides_makes_versions_not_comparable(federation, first, known):
    train(federation, imported(federation, range(300), 3, first))
    erase_client(federation, TASK.name, "c1")
    assert [*imported(federation, range(300), 3).trained_tests.values()] == known


def test_copies_share_a_side_also_at_clients_with_different_shares(federation):
    clients = {"large": (X, Y), "small": (X[:200], 1 - Y[:200])}
    index = import_clients(federation, TASK, ArraySource(TASK, clients, USUAL))
    assert not set.intersection(*sides(federation, index))
    assert index.notes == ("Copies of other examples, each kept with its original in training or test: 200",)
    # If each client draws for itself, equal inputs get on both sides. They flatter a model only with equal labels.
    assert import_clients(federation, TASK, ArraySource(TASK, clients, APART)).caveats == ()
    apart = ArraySource(TASK, clients | {"small": (X[:200], Y[:200])}, APART)
    index = import_clients(federation, TASK, apart)
    assert measured_on(federation, index) == sides(federation, index)[1] - sides(federation, index)[0]


@pytest.mark.parametrize("clients", [1, 60])
def test_equal_rows_of_a_few_categories_are_not_copies(federation, clients):
    for version, count in enumerate((600, 900), 1):
        train(federation, index := imported(federation, range(count), clients, x=FEW), version)
        for members in (index.clients, index.client_tests):
            assert len(np.unique(stored(federation, members), axis=0)) == 9
        assert index.test_examples == pytest.approx(0.2 * count, rel=0.25)
        assert not [note for note in index.notes if "opies" in note]
        assert (index.caveats, index.trained_tests) == ((), {})


def test_a_table_of_few_combinations_shows_overlap_only_if_each_occurs_once(federation):
    x = np.indices([3] * 6, np.float32).reshape(6, -1).T
    version = train(federation, index := imported(federation, range(729), x=x))
    assert len(select_new(federation, version, x)) == index.test_examples
    assert select_new(federation, version, x[np.arange(729) // 2]) is None


def test_two_examples_are_enough(federation):
    for first in range(0, 60, 2):
        index = imported(federation, [first, first + 1], 1)
        assert (index.clients[0].num_examples, index.test_examples) == (1, 1)


def test_a_tasks_own_rows_and_validation_rows_keep_their_sides():
    held = hold_out_rows(X[:500], Y[:500], 0.1, 4)
    assert 35 < held.sum() < 65
    np.testing.assert_array_equal(hold_out_rows(X[::-1], 1 - Y, 0.1, 4)[::-1][:500], held)


def test_rows_are_recognised_after_the_task_gets_other_columns(federation, tmp_path):
    rows = (f"{n},{'' if n % 3 else n / 7},{'ab'[n % 2]},{n / 9},{TASK.labels[Y[n]]}" for n in range(300))
    (tmp_path / "all.csv").write_text("\n".join(["n,gappy,kind,more,label", *rows]))

    def with_columns(columns):
        task = TASK.changed(columns=columns, x=TensorSpec(name="x", shape=(columns.width,)))
        return import_clients(federation, task, choose_source(DataOptions(csv=tmp_path), task, 0, SILENT))

    columns = Columns(Number("n"), Number("gappy", 1.0), Category("kind", ["a", "b"]))
    train(federation, first := with_columns(columns))
    spec = SPEC.model_copy(update={"input_spec": InputSpec(columns=columns.to_json())})
    write_record(federation.models, keys.model_file(TASK.name, 1, keys.SPEC_FILE), spec)
    later = with_columns(Columns(Number("n"), Category("kind", ["b", "c", "a"]), Number("gappy", 2.0), Number("more")))
    assert sides(federation, later) == sides(federation, first)


def test_rows_with_tokens_are_recognised_without_a_copy_of_the_tokenizer(federation, tmp_path):
    rows = (f"{n},help {n},{n / 9},{TASK.labels[Y[n]]}" for n in range(300))
    (tmp_path / "all.csv").write_text("\n".join(["n,note,more,label", *rows]))
    tokenizer = Tokenizer(TOKENIZER, LENGTH)

    def with_columns(*more, tokenizer=None):
        columns = Columns(Number("n"), Text("note", 8), *more, tokenizer=tokenizer)
        task = TASK.changed(columns=columns, x=TensorSpec(name="x", shape=(columns.width,)))
        return columns, import_clients(federation, task, choose_source(DataOptions(csv=tmp_path), task, 0, SILENT))

    columns, first = with_columns(tokenizer=tokenizer)
    train(federation, first)
    spec = SPEC.model_copy(update={"input_spec": InputSpec(columns=columns.to_json())})
    write_record(federation.models, keys.model_file(TASK.name, 1, keys.SPEC_FILE), spec)
    (remembered,) = update_history(federation, TASK.name).known.columns
    assert columns.to_json().keys() - remembered.keys() == {"tokenizer_file"}
    assert sides(federation, with_columns(Number("more"), tokenizer=tokenizer)[1]) == sides(federation, first)
    # Tokens have no part in drawing, so the same columns without them get the same sides.
    _, hashed = with_columns()
    assert sides(federation, hashed) == sides(federation, first)


def test_rows_of_few_categories_keep_their_sides_while_the_task_grows(federation, tmp_path):
    rows = (f"{'abc'[n % 3]},{X[n, 1]},{X[n, 2]},{TASK.labels[Y[n]]}" for n in range(300))
    (tmp_path / "all.csv").write_text("\n".join(["kind,p,q,label", *rows]))
    tested = []
    for version, added in enumerate(([], ["p"], ["p", "q"]), 1):
        columns = Columns(Category("kind", [*"abc"]), *map(Number, added), added=added)
        task = TASK.changed(columns=columns, x=TensorSpec(name="x", shape=(columns.width,)))
        index = import_clients(federation, task, choose_source(DataOptions(csv=tmp_path), task, version, SILENT))
        train(federation, index, version)
        spec = SPEC.model_copy(update={"input_spec": InputSpec(columns=columns.to_json())})
        write_record(federation.models, keys.model_file(TASK.name, version, keys.SPEC_FILE), spec)
        tested.append(stored(federation, index.client_tests))
    assert sorted(tested[0].tolist()) == sorted(tested[1][:, :3].tolist())
    assert tested[1].tolist() == tested[2][:, :4].tolist()


def save_photograph(path, number, side):
    """Save a smooth image whose top left corner shows its number."""
    pixels = np.random.default_rng(number).integers(60, 200, (4, 4, 3), np.uint8)
    pixels[0, 0] = 6 * number
    path.parent.mkdir(parents=True, exist_ok=True)
    Image.fromarray(pixels).resize((side, side), Image.Resampling.BILINEAR).save(path, quality=92)


def import_photographs(federation, folder, kind, sizes, clients):
    """Import 40 photographs in each size, and return the index and the numbers on each side."""
    shutil.rmtree(folder)
    for number in range(40):
        for side in sizes:
            place = TASK.labels[number % 2] if kind == "images" else "images"
            save_photograph(folder / place / f"{number}-{side}.jpg", number, side)
            if kind == "yolo":
                (folder / "labels").mkdir(exist_ok=True)
                (folder / "labels" / f"{number}-{side}.txt").write_text("0 0.5 0.5 0.4 0.4")
                (folder / "classes.txt").write_text("thing")
    task = TASK.changed(x=TensorSpec(name="x", shape=(64, 64, 3))) if kind == "images" else DETECTION
    index = import_clients(
        federation, task, choose_source(DataOptions(**{kind: folder}, clients=clients), task, 0, SILENT)
    )
    parts = index.clients, index.client_tests, *([[index.validation]] if kind == "yolo" else [])
    return index, [{*(stored(federation, part)[:, 1, 1].mean(1) / 6).round().tolist()} for part in parts]


@pytest.mark.parametrize("kind", ["images", "yolo"])
def test_a_photograph_has_one_side_in_every_size(federation, tmp_path, kind):
    index, before = import_photographs(federation, tmp_path, kind, (128, 192), 3)
    assert sorted(number for side in before for number in side) == [*range(40)]
    assert index.notes[-1].startswith("Images of one clip, person or photograph stay together: 40 sources")
    train(federation, index)
    later, after = import_photographs(federation, tmp_path, kind, (160,), 2)
    assert (after, later.trained_tests) == (before, {})


def test_more_generated_scenes_keep_the_sides_of_the_first(federation):
    task = DETECTION
    names = []
    for version, count in enumerate((20, 30), 1):
        index = import_clients(federation, task, ImageSource(task, GeneratedScenes(count, 0), HoldOut()))
        train(federation, index, version)
        files = (json.loads(federation.data.get(file.key)) for file in (index.pictures.train, index.pictures.test))
        names.append([{image["file_name"] for image in coco["images"]} for coco in files])
    assert all(before <= after for before, after in zip(*names, strict=True))


@pytest.mark.parametrize(
    ("origin", "public"),
    [(None, {"categories": {"a": ["0", "1"]}}), (None, {"bounds": {"a": (0, 1)}}), (TaskOrigin(kind="public"), {})],
)
def test_with_public_values_no_client_changes_the_training_examples_of_another(tmp_path, origin, public):
    def read_second_client(rows_of_first):
        for name, rows in (("first", rows_of_first), ("second", slice(1000, 1200))):
            table = np.column_stack([FEW, Y])[rows]
            np.savetxt(tmp_path / f"{name}.csv", table, "%d", ",", header="a,b,c,d,e,f,label", comments="")
        parts = choose_source(DataOptions(csv=tmp_path, **public), TASK.changed(task_origin=origin), 0, SILENT)
        return [part.x.tolist() for part in parts if part.client == "second"]

    assert read_second_client(slice(200)) == read_second_client(slice(300, 400))


@pytest.mark.parametrize("first", [APART, HoldOut(0.1, 0, 100)], ids=["by content", "of an earlier release"])
@pytest.mark.parametrize("x", [FEW, X[np.arange(600) % 200]], ids=["few categories", "the same rows at all"])
def test_with_public_values_each_client_keeps_its_own_sides(federation, first, x):
    def list_tests(index):
        return [sorted(stored(federation, [member]).tolist()) for member in index.client_tests]

    train(federation, index := imported(federation, range(600), 3, first, x))
    assert list_tests(imported(federation, range(600), 3, replace(APART, seed=1), x)) == list_tests(index)


def test_with_public_values_small_clients_do_not_hold_out_whole_combinations(federation):
    index = imported(federation, range(900), 225, APART, FEW)
    counts = np.unique(stored(federation, index.client_tests), axis=0, return_counts=True)[1]
    assert counts.tolist() == pytest.approx([20] * 9, abs=12)


@pytest.mark.parametrize("rule", [ImportHoldOut(0.5), ImportHoldOut(0.2, last=True)])
def test_overlap_that_cannot_be_counted_makes_a_version_not_comparable(federation, rule):
    train(federation, first := imported(federation, range(600), x=FEW))
    train(federation, later := imported(federation, range(600), rule=rule, x=FEW), 2)
    assert later.trained_tests == {first.dataset_id: None}
    # Only the larger share has left the first test examples untrained.
    assert [*imported(federation, range(600), x=FEW).trained_tests] == [first.dataset_id] * rule.last


def test_an_unchanged_own_test_set_of_few_categories_is_no_caveat(federation):
    for version, count in enumerate((300, 400), 1):
        data = WithTestSet(TASK, source(range(count), rule=ImportHoldOut(0), x=FEW), (FEW[1000:], Y[1000:]))
        train(federation, index := import_clients(federation, TASK, data), version)
        assert (index.caveats, index.trained_tests) == ((), {})


@pytest.mark.parametrize("length", [0, 3, 900, -10])
def test_a_damaged_record_is_made_again(federation, length):
    train(federation, first := imported(federation, range(300), rule=HoldOut(0.2)))
    update_history(federation, TASK.name)
    whole = federation.data.get(key := keys.known_sides(TASK.name))
    federation.data.put(key, whole[:length])
    assert sides(federation, first)[1] <= sides(federation, imported(federation, range(301)))[1]
    assert len(federation.data.get(key)) == len(whole)


def test_after_test_clients_a_small_test_set_is_explained_and_a_share_is_heeded(federation):
    data = with_test_clients(source(range(1000), 5, ImportHoldOut(0)), "c0", 0)
    train(federation, import_clients(federation, TASK, data))
    small = imported(federation, range(1000), 5)
    assert (small.notes[-1], small.trained_tests) == (SMALL_TEST, {})
    asked = imported(federation, range(1000), 5, ImportHoldOut(0.2))
    assert [one.num_examples for one in asked.client_tests] == pytest.approx([40] * 5, abs=15)
    assert "have trained on" in list_import_notes(asked)[-1]
    assert SMALL_TEST not in asked.notes


def test_the_default_share_returns_after_a_large_one_and_prefers_untrained_examples(federation):
    train(federation, imported(federation, range(1400), rule=ImportHoldOut(0.2)))
    train(federation, imported(federation, range(1400), rule=ImportHoldOut(0.5)), 2)
    later = imported(federation, range(1500))
    assert (later.test_examples, later.trained_tests) == (pytest.approx(150, rel=0.2), {})


def test_clients_own_test_sets_do_not_separate_copies(federation):
    with_own_test(federation, np.arange(300) // 3, slice(500, 550))
    trained, tested = sides(federation, hold_out(federation, TASK.name, 0.21, 0))
    assert (len(tested), trained & tested) == (20, set())


def test_clients_own_test_sets_do_not_join_a_tasks_test_set(federation, monkeypatch):
    examples = Examples(X[:300], Y[:300], X[300:350], Y[300:350], is_drawn=True)
    monkeypatch.setattr(task_data, "load_seeded_examples", lambda _: examples)
    train(federation, first := task_data.import_data(federation, TASK, task_data.Split(2, 1.0, 0)))
    train(federation, hold_out(federation, TASK.name, 0.2, 0), 2)
    assert task_data.import_data(federation, TASK, task_data.Split(2, 1.0, 0)) == first


def test_a_data_set_that_release_0_5_has_stored_keeps_its_sides(federation):
    """That release has imported the first 40 examples, for two clients."""
    for key, body in json.loads(Path(__file__).with_name("dataset_0_5.json").read_text()).items():
        federation.data.put(key, body.encode() if key.endswith(".json") else base64.b64decode(body))
    train(federation, first := read_index(federation.data, TASK.name))
    later = imported(federation, range(49, -1, -1), 3)
    for before, after in zip(sides(federation, first), sides(federation, later), strict=True):
        assert before <= after
    assert (later.caveats, later.trained_tests) == ((), {})


@pytest.mark.parametrize("kind", ["images", "yolo"])
def test_with_public_classes_each_client_keeps_the_sides_of_its_photographs(federation, tmp_path, kind):
    for number in range(40):
        client = "ab"[number // 20]
        place = f"{client}/{TASK.labels[number % 2]}" if kind == "images" else f"images/{client}"
        save_photograph(tmp_path / place / f"{number}.jpg", number, 64)
        if kind == "yolo":
            (tmp_path / "labels" / client).mkdir(parents=True, exist_ok=True)
            (tmp_path / "labels" / client / f"{number}.txt").write_text(f"{number % 2} 0.5 0.5 0.4 0.4")
            (tmp_path / "classes.txt").write_text("no\nyes")
    task = TASK.changed(x=TensorSpec(name="x", shape=(64, 64, 3))) if kind == "images" else DETECTION
    options = DataOptions(**{kind: tmp_path}, classes=TASK.labels)
    tests = []
    for seed in (1, 2):
        train(federation, index := import_clients(federation, task, choose_source(options, task, seed, SILENT)), seed)
        tests.append({one.client: one.sha256 for one in index.client_tests})
    assert [*tests[0]] == ["a", "b"]
    assert tests[1] == tests[0]
