"""No site or device tests on what it has trained on, whatever changes about its task, its settings or its files."""

import csv
import shutil
from dataclasses import dataclass
from pathlib import Path

import numpy as np
import pytest
import soundfile
from PIL import Image

from edgetrain import forget_device_training
from edgetrain.clients.device.data import DataFolder
from edgetrain.clients.device.starting import _read_examples as open_examples
from edgetrain.clients.device.terms import terms_of_options
from edgetrain.clients.device.trained_examples import open_sides
from edgetrain.clients.shared import kept_sides, layout
from edgetrain.clients.shared.data import choose_division, divide_site_examples, read_examples
from edgetrain.clients.shared.kept_sides import KeptSides, Past, advise_forgetting
from edgetrain.clients.shared.side_record import forget_training, read_record
from edgetrain.clients.site.describing import columns_of
from edgetrain.contracts import SOURCES, InputSpec, SiteData, TensorSpec
from edgetrain.contracts.sites.divisions import UnrecordedTraining
from edgetrain.datasets.holdout.train_test_split import StableHoldOut
from edgetrain.errors import TicketDeclined, UsageError
from edgetrain.inputs.audio.spec import Sound
from edgetrain.inputs.logs.spec import Windows
from edgetrain.migrations.folders.devices import ENTRY, HASHES_FILE, note_training
from edgetrain.storage.folder import DurableFolder
from edgetrain.tables import Category, Columns, Number
from edgetrain.tasks.example_identity import hash_rows
from tests.helpers.fakes.site_data import spec_of
from tests.helpers.fakes.tasks import edited

CLASSES = ("no", "yes")


@dataclass
class Owner:
    """A site or a device that starts anew for each piece of work."""

    kind: str
    home: Path
    past: Past | None = None

    def __post_init__(self):
        self.data = self.home / "data"
        self.data.mkdir(parents=True)
        self.folder = self.home / "training" / "toy"
        self.store = DurableFolder(self.folder)

    def divide(self, spec, *, is_private=False, least_tests=5, **settings):
        options = SiteData(**settings)
        if self.kind == "device":
            data = DataFolder(self.data, len, options)
            return data.divide(spec, open_sides(self.folder), least_tests, is_private=is_private)
        sides = KeptSides(self.store, "toy", advise_forgetting("site", "toy"), lambda: self.past)
        division = choose_division(self.data, spec, options, is_private=is_private)
        return divide_site_examples(self.data, "north", division, sides, least_tests)

    def train(self, spec, **given):
        divided = self.divide(spec, **given)
        divided.record_training(1.0)
        return divided.examples

    def have_trained_without_record(self, spec):
        self.past = Past(UnrecordedTraining(specs=(spec,)))
        (self.folder / "files").mkdir()
        (self.folder / "files" / "0").write_text(spec.model_dump_json())
        note_training(self.folder)


@pytest.fixture(params=["site", "device"])
def owner(request, tmp_path):
    return Owner(request.param, tmp_path)


def write_table(path, numbers, names="abck", **further):
    """Write the rows with these numbers. A row's number can be read from each of the columns a, b and c."""
    rng = np.random.default_rng(0)
    order = rng.permutation(5000)
    cells = {name: order + rng.random(5000).round(2) / 2 for name in "abc"}
    cells |= {"k": rng.choice(["x", "y"], 5000), "label": rng.choice(CLASSES, 5000)}
    columns = {name: cells[name][[*numbers]] for name in (*names, "label")} | further
    with path.open("w", newline="") as file:
        csv.writer(file).writerows([[*columns], *zip(*columns.values(), strict=True)])


def describe(*columns):
    encoding = Columns(*(Number(one) if isinstance(one, str) else one for one in columns))
    spec = spec_of(edited(CLASSES, x=TensorSpec(name="x", shape=(encoding.width,))))
    return spec.model_copy(update={"input_spec": InputSpec(columns=encoding.to_json(), label_column="label")})


def sides(examples):
    """Return the numbers of the training rows, and those of the test rows."""
    return [{*x[:, 0].astype(int).tolist()} for x in (examples.x, examples.test_x)]


FIRST = describe("a", "b", Category("k", ("x", "y")))
TASKS = {
    "added": describe("a", "b", Category("k", ("x", "y")), "c"),
    "removed": describe("a"),
    "reordered": describe("b", "a", Category("k", ("x", "y"))),
    "category": describe("a", "b", Category("k", ("w", "x", "y"))),
}


@pytest.mark.parametrize("is_private", [False, True])
@pytest.mark.parametrize("change", TASKS)
def test_rows_keep_their_sides_in_another_task_and_in_a_new_export(owner, change, is_private):
    write_table(owner.data / "january.csv", range(300), "abk")
    trained, tested = sides(owner.train(FIRST, is_private=is_private))
    (owner.data / "january.csv").unlink()
    write_table(owner.data / "february.csv", range(400)[::-1], "kcba")
    assert sides(read_examples(owner.data, TASKS[change], "north", SiteData()))[1] & trained

    for _ in range(2):
        later_trained, later_tested = sides(owner.train(TASKS[change], is_private=is_private))

        assert trained < later_trained
        assert tested < later_tested
        assert len(later_trained) + len(later_tested) == 400
    assert sides(owner.train(FIRST, is_private=is_private)) == [later_trained, later_tested]


SETTINGS = [{}, {"test_share": 0.5}, {"test_share": 0.1}, {"test_last": True}, {"test_by": "position"}]


@pytest.mark.parametrize("before", SETTINGS, ids=str)
@pytest.mark.parametrize("after", [*SETTINGS, {"person_column": "patient_id"}], ids=str)
def test_no_setting_tests_on_trained_rows(owner, before, after):
    write_table(owner.data / "a.csv", range(200))
    trained, _ = sides(owner.train(FIRST, **before))
    ids = {"patient_id": np.arange(400) // 2} if "person_column" in after else {}
    write_table(owner.data / "a.csv", range(400), **ids)

    later_trained, tested = sides(owner.train(FIRST, **after))

    assert trained <= later_trained
    assert len(tested) >= 10
    assert len(later_trained) + len(tested) == 400


def test_the_latest_rows_train_once_there_are_later_ones(owner):
    for count in (100, 200):
        write_table(owner.data / "a.csv", range(count))
        examples = owner.train(FIRST, test_last=True)
    assert examples.test_lines.tolist() == [*range(162, 202)]


@pytest.mark.parametrize("settings", [{"test_last": True}, {"person_column": "patient_id"}], ids=str)
def test_rows_of_few_combinations_are_not_taken_for_each_other(owner, settings):
    write_table(owner.data / "a.csv", range(300), patient_id=np.arange(300))
    spec = describe(Category("k", ("x", "y")))
    counts = [len(owner.train(spec, **settings).test_x) for _ in range(2)]
    assert counts[0] == counts[1] > 40


def test_a_trained_row_that_is_put_back_is_not_tested(owner):
    write_table(owner.data / "a.csv", range(200))
    trained, _ = sides(owner.train(FIRST))
    write_table(owner.data / "a.csv", range(200, 400))
    owner.train(TASKS["added"])
    write_table(owner.data / "a.csv", range(400))
    assert not trained & sides(owner.train(TASKS["added"]))[1]


def assert_untested(owner, examples, reason):
    assert not len(examples.test_x)
    assert reason in examples.notes[-1]
    assert examples.notes[-1].endswith(f"run `edgetrain {owner.kind} forget-training toy`")


def test_rows_that_cannot_be_recognised_are_not_tested_but_new_ones_are(owner):
    write_table(owner.data / "a.csv", range(200))
    owner.train(FIRST)
    write_table(owner.data / "a.csv", range(200), "a")
    examples = owner.train(TASKS["removed"])
    assert_untested(owner, examples, "it is unknown which have trained")
    write_table(owner.data / "a.csv", range(400), "a")
    tested = sides(owner.train(TASKS["removed"]))[1]
    assert len(tested) > 20
    assert not tested & sides(examples)[0]


@pytest.mark.parametrize("damage", [Path.unlink, lambda file: file.write_bytes(file.read_bytes()[:-100])])
def test_a_lost_record_gives_no_test_set_until_the_owner_starts_afresh(owner, damage):
    write_table(owner.data / "a.csv", range(200))
    first = sides(owner.train(FIRST))
    (file,) = (owner.folder / layout.sides("toy")).iterdir()
    damage(file)
    for _ in range(2):
        examples = owner.train(FIRST)
        assert_untested(owner, examples, "")
    if owner.kind == "device":
        forget_device_training("toy", folder=owner.home)
        with pytest.raises(UsageError, match="has not trained task other"):
            forget_device_training("other", folder=owner.home)
    else:
        forget_training(owner.store, "toy")
    assert sides(owner.train(FIRST)) == first


def test_two_processes_lose_no_entry(owner):
    write_table(owner.data / "a.csv", range(200))
    one, other = owner.divide(FIRST), owner.divide(TASKS["added"])
    one.record_training(1.0)
    other.record_training(1.0)
    assert len(read_record(owner.store, "toy").files) == 2

    tested = sides(owner.train(FIRST, least_tests=1))[1]

    assert tested == sides(one.examples)[1] & sides(other.examples)[1]
    assert len(read_record(owner.store, "toy").files) == 1


def test_the_record_is_private_and_bounded(owner, monkeypatch):
    monkeypatch.setattr(kept_sides, "MAX_ABSENT", 10)
    for month in range(12):
        write_table(owner.data / "a.csv", range(100 * month, 100 * month + 100))
        owner.train(describe("a", Category("k", ("x", "y", f"z{month}"))))
    record = read_record(owner.store, "toy")
    assert [len(chapter.keys) for chapter in record.chapters] == [10] * 7 + [100]
    assert [(owner.folder / file.key).stat().st_mode & 0o777 for file in record.files] == [0o600]


def write_visits(owner, patients, name="patient_id"):
    write_table(owner.data / "a.csv", range(4 * patients), **{name: [f"P{row // 4:04}" for row in range(4 * patients)]})


@pytest.mark.parametrize("is_private", [False, True])
def test_a_patient_has_one_side_by_default_and_the_same_at_every_owner(owner, is_private):
    write_visits(owner, 100)
    examples = owner.train(FIRST, is_private=is_private)
    named = read_examples(owner.data, FIRST, "south", SiteData(person_column="patient_id"))
    assert sides(examples) == sides(named)
    assert not {*examples.sources} & {*examples.test_y[SOURCES]}
    assert (
        'Rows with the same patient_id stay together: 100 sources (person_column = "none" turns this off)'
        in examples.notes
    )
    assert examples.persons is None, "the unit of an epsilon is the owner's choice"
    assert examples.test_group == len(examples.test_x) // 4


@pytest.mark.parametrize("is_private", [False, True])
def test_patients_keep_their_sides_under_new_pseudonyms(owner, is_private):
    write_visits(owner, 100)
    before = sides(owner.train(FIRST, is_private=is_private))
    write_table(owner.data / "a.csv", range(400), patient_id=[f"Q{row // 4:04}" for row in range(400)])
    assert sides(owner.train(FIRST, is_private=is_private)) == before


@pytest.mark.parametrize(("name", "found"), [("id", None), ("patient_id", "patient_id")])
def test_numbers_that_begin_anew_in_each_export_are_no_sources(owner, name, found):
    for month in range(3):
        write_table(owner.data / f"{month}.csv", range(100 * month, 100 * month + 100), **{name: np.arange(100)})
    assert owner.divide(FIRST).examples.id_column == found


def test_none_turns_sources_off(owner):
    write_visits(owner, 100)
    examples = owner.train(FIRST, person_column="none")
    assert (examples.sources, examples.persons) == (None, None)
    assert np.array_equal(StableHoldOut(0.2).mark_tests("", examples.test_x), np.ones(len(examples.test_x), bool))


def test_under_an_epsilon_values_decide_no_sources(owner):
    write_visits(owner, 100, "unit")
    assert owner.divide(FIRST).examples.id_column == "unit"
    assert owner.divide(FIRST, is_private=True).examples.sources is None


def test_under_an_epsilon_a_trained_row_moves_no_equal_one(tmp_path):
    results = []
    for count in (100, 200):
        owner = Owner("site", tmp_path / str(count))
        write_table(owner.data / "a.csv", range(count))
        owner.train(FIRST, is_private=True)
        write_table(owner.data / "b.csv", range(100, 200))
        examples = owner.train(TASKS["added"], is_private=True, test_share=0.5)
        results.append({*examples.test_x[examples.test_files == owner.data / "b.csv", 0]})
    assert results[0] == results[1] != set()


@pytest.mark.parametrize("is_private", [False, True])
def test_rows_keep_the_sides_that_they_had_without_a_record(owner, is_private):
    write_table(owner.data / "a.csv", range(300))
    owner.have_trained_without_record(FIRST)
    before = sides(read_examples(owner.data, FIRST, "north", SiteData()))
    for _ in range(2):
        assert sides(owner.train(TASKS["added"], is_private=is_private)) == before


def test_patients_whose_rows_were_divided_are_not_tested_but_new_ones_are(owner):
    write_visits(owner, 100)
    owner.have_trained_without_record(FIRST)
    untrained = owner.train(FIRST)
    assert len(untrained.test_x) == 4, "all rows of one patient were held out"
    assert untrained.notes[-1].endswith("forget-training toy`")
    write_visits(owner, 200)
    examples = owner.train(FIRST)
    assert len(examples.test_x) > 40
    assert {*examples.test_lines[examples.test_lines < 402]} == {*untrained.test_lines}


def test_a_site_whose_earlier_task_is_unknown_tests_on_none_of_its_rows(tmp_path):
    owner = Owner("site", tmp_path, Past(UnrecordedTraining(has_others=True)))
    write_table(owner.data / "a.csv", range(200))
    assert_untested(owner, owner.train(FIRST), "it is unknown")


def write_images(owner, count):
    pixels = np.random.default_rng(0).integers(0, 256, (count, 8, 8, 3), np.uint8)
    for number, image in enumerate(pixels):
        (folder := owner.data / CLASSES[number % 2]).mkdir(exist_ok=True)
        Image.fromarray(image).save(folder / f"{number}.png")


def describe_images(side):
    return spec_of(edited(CLASSES, x=TensorSpec(name="x", shape=(side, side, 3))))


def test_images_keep_their_sides_at_another_size_share_and_name(owner):
    write_images(owner, 60)
    before = owner.train(describe_images(8))
    for file in [*owner.data.glob("*/*")]:
        file.rename(file.with_stem(f"{file.stem}000"))
    after = owner.train(describe_images(4), test_share=0.6)
    assert {file.stem for file in after.test_files} == {f"{file.stem}000" for file in before.test_files}


def test_a_trained_image_is_not_tested_in_a_folder_of_test_images(owner):
    write_images(owner, 40)
    before = owner.train(describe_images(8))
    for name in ("train", "test"):
        for label in CLASSES:
            (owner.data / name / label).mkdir(parents=True)
    for file in [*owner.data.glob("*/*.png")]:
        file.rename(owner.data / ("test" if int(file.stem) < 20 else "train") / file.parent.name / file.name)
    for label in CLASSES:
        shutil.rmtree(owner.data / label)
    after = owner.train(describe_images(8))
    assert {file.stem for file in after.test_files} == {one.stem for one in before.test_files if int(one.stem) < 20}
    assert len(after.x) == 20


def test_a_devices_images_keep_the_sides_that_their_pixels_gave_them(tmp_path):
    device = Owner("device", tmp_path)
    write_images(device, 80)
    spec = describe_images(8)
    device.have_trained_without_record(spec)
    x = DataFolder(device.data, len).examples(spec).x
    held = x[StableHoldOut(0.2).mark_tests("", x.astype(np.float32))]
    # A round without metrics has trained on one of them.
    np.save(device.folder / HASHES_FILE, np.array([(hash_rows(held)[0], 1.0)], ENTRY))
    for _ in range(2):
        assert {*hash_rows(device.train(spec).test_x)} == {*hash_rows(held[1:])}


def describe_input(settings, **changes):
    input_spec = InputSpec(kind=settings.to_json(), label_column="state")
    spec = spec_of(edited(CLASSES, x=TensorSpec(name="x", shape=settings.shape)))
    return spec.model_copy(update={"input_spec": input_spec, **changes})


def cover(x):
    """Return the rows that windows cover, whose first channel is the row's number."""
    return {row for window in x for row in range(round(window.min()), round(window.max()) + 1)}


@pytest.mark.parametrize("settings", [{}, {"person_column": "none"}, {"is_private": True}], ids=str)
@pytest.mark.parametrize("changes", [{"length": 36}, {"hop": 7}, {"rate": 5}], ids=str)
def test_no_row_of_a_log_is_tested_after_a_window_has_trained_on_it(owner, changes, settings):
    rows = [f"{row / 10},{row},{CLASSES[row // 500 % 2]}\n" for row in range(6000)]
    (owner.data / "a.csv").write_text("time,ax,state\n" + "".join(rows))
    first = Windows(channels=("ax",), rate=10, length=20, hop=10)
    before = owner.train(describe_input(first), **settings)
    assert np.array_equal(owner.train(describe_input(first), **settings).test_x, before.test_x)
    later = describe_input(first.model_copy(update=changes))

    after, again = (owner.train(later, test_share=0.4, **settings) for _ in range(2))

    assert not cover(after.test_x) & (cover(before.x) | cover(after.x))
    assert len(cover(after.test_x)) > len(cover(before.test_x)) / 3
    assert not cover(again.test_x) & (cover(before.x) | cover(after.x) | cover(again.x))
    assert len(again.test_x) >= len(after.test_x)


def test_a_forecast_is_not_tested_on_a_period_that_has_trained(owner):
    (owner.data / "a.csv").write_text("time,ax\n" + "".join(f"{row},{row}\n" for row in range(1000)))

    def describe_forecast(length):
        settings = Windows(channels=("ax",), rate=1, length=length, hop=1, ahead=3)
        spec = describe_input(settings, kind="regression", labels=("ax",), y=(TensorSpec(name="y", shape=(1,)),))
        return spec.model_copy(update={"input_spec": InputSpec(kind=settings.to_json())})

    before, again = (owner.train(describe_forecast(10)) for _ in range(2))
    after = owner.train(describe_forecast(24), test_share=0.5)
    assert len(before.test_x) == len(again.test_x) == pytest.approx(len(after.test_x), abs=5)
    assert after.test_y["y"].min() > before.y["y"].max()


def test_sounds_keep_their_sides_with_another_window_and_share(owner):
    rng = np.random.default_rng(0)
    for number in range(30):
        (folder := owner.data / CLASSES[number % 2]).mkdir(exist_ok=True)
        soundfile.write(folder / f"{number}.wav", rng.normal(0, 0.1, 12_000), 16_000)
    before = owner.train(describe_input(Sound(window=8000, hop=4000)), least_tests=1)
    after = owner.train(describe_input(Sound(window=10_000, hop=2000)), least_tests=1, test_share=0.6)
    assert {*after.test_files} == {*before.test_files} != set()


def test_a_device_that_has_trained_on_all_tests_only_on_new_examples(tmp_path):
    device = Owner("device", tmp_path)
    write_table(device.data / "a.csv", range(200))
    trained, _ = sides(device.train(FIRST, least_tests=None))
    assert_untested(device, device.train(FIRST), "they or their sources are trained on")
    write_table(device.data / "a.csv", range(220))
    few = sides(device.train(FIRST, least_tests=20))[1]
    write_table(device.data / "a.csv", range(400))
    tested = sides(device.train(FIRST, least_tests=20))[1]
    assert set() < few < tested, "too few for metrics are held out too, or they would never become enough"
    assert not tested & trained


def test_an_invalid_file_does_not_make_a_device_train_on_its_test_set(tmp_path):
    write_table(tmp_path / "a.csv", range(200))
    measuring, other = DataFolder(tmp_path, len), DataFolder(tmp_path, len)
    before = sides(measuring.examples(FIRST, 5))
    other.examples(FIRST)
    (tmp_path / "b.csv").write_text("a,b,k,label\n1,torn,x,no")
    for data in (measuring, other):
        data.refresh()
    assert sides(measuring.examples(FIRST, 5)) == before
    with pytest.raises(TicketDeclined, match="is invalid"):
        other.examples(FIRST, 5)


@pytest.mark.parametrize(("sources", "is_whole"), [(None, True), ("patient_id", True), ("none", False)])
def test_a_devices_option_names_its_sources_or_turns_them_off(tmp_path, sources, is_whole):
    device = Owner("device", tmp_path)
    write_visits(device, 100)
    data = open_examples(device.data, terms_of_options("toy", sources=sources), None, (said := []).append)
    examples = data.examples(FIRST, 5)
    assert is_whole == ({*(examples.lines - 2) // 4}.isdisjoint((examples.test_lines - 2) // 4))
    assert is_whole == any(note.endswith("100 sources (--sources none turns this off)") for note in said)


def test_found_ids_are_not_described_to_the_operator(tmp_path):
    patients = np.arange(600) // 10
    rng = np.random.default_rng(0)
    constant = {name: rng.normal(size=60).round(2)[patients] for name in ("height", "weight", "waist", "hips")}
    write_table(tmp_path / "a.csv", range(600), "a", hasta=rng.permutation(60)[patients], **constant)
    described = columns_of(tmp_path, SiteData(), 10, withheld := {})
    assert withheld == {"hasta": "its values repeat like the ids of people"}
    assert [column.name for column in described.columns if column.kind == "other"] == ["hasta"]
