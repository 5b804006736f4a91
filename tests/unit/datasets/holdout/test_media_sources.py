"""Frames, altered copies, clips and windows stay with their source, and different photographs keep their sides."""

import hashlib

import numpy as np
import pandas as pd
import pytest
import soundfile
from PIL import Image, ImageDraw, ImageEnhance

from edgetrain.contracts import InputSpec, TensorSpec
from edgetrain.datasets.boxes.images import ImageSource, open_box_source
from edgetrain.datasets.boxes.yolo import YoloFolder
from edgetrain.datasets.holdout.train_test_split import ImportHoldOut, StableHoldOut
from edgetrain.datasets.opening import FolderOptions, open_folder
from edgetrain.datasets.tables.files import TableOptions
from edgetrain.errors import DataFileInvalid, UsageError
from edgetrain.inputs import Sound, Windows
from edgetrain.tasks.registry import get_task
from tests.helpers.fakes.tasks import edited

CLASSES = ("dry", "wet")
IMAGES = edited(CLASSES, x=TensorSpec(name="x", shape=(8, 8, 3)))
SOUND = Sound(window=8000, hop=4000, copies=1)
LOGS = Windows(channels=("a",), rate=10, length=16, hop=8)
owners = pytest.mark.parametrize("owner", [None, "site"])


def read(folder, task=IMAGES, owner=None, clients=3, **settings):
    """Return the parts and the notes about sources."""
    hold_out = StableHoldOut(0.25, **settings) if owner else ImportHoldOut(together=100, **settings)
    clients = None if owner else clients
    options = FolderOptions(
        owner=owner, clients=clients, hold_out=hold_out, tables=TableOptions(owner=owner, clients=clients)
    )
    reader = open_folder(folder, options).source(task)
    return [*reader], [note for note in reader.notes if "turns this off" in note]


def collect(parts, split, describe):
    """Return what `describe` says about each example of a split, given its file and its input."""
    return [
        describe(*pair) for part in parts if part.split == split for pair in zip(part.files, part.x[:], strict=True)
    ]


def count_sources(parts):
    return len({key for part in parts for key in part.sources.tolist()})


def assert_apart(parts, describe, sources):
    trained, tested = ({*collect(parts, split, describe)} for split in ("train", "test"))
    assert (trained & tested, count_sources(parts)) == (set(), sources)
    assert len(trained) > len(tested) > 0


def scene(seed, width=80):
    blocks = np.random.default_rng(seed).integers(30, 200, (6, 6 * width // 80, 3), np.uint8)
    return Image.fromarray(blocks).resize((width, 80), Image.Resampling.BICUBIC)


def save(image, path):
    path.parent.mkdir(parents=True, exist_ok=True)
    image.save(path)
    return path


def scramble(*numbers):
    return hashlib.sha256(repr(numbers).encode()).hexdigest()[:12]


CHANGES = {
    "pan": lambda image, step: image.crop((2 * step, step, 2 * step + 64, step + 64)),
    "turn": lambda image, step: image.transpose(step) if step else image,
    "light": lambda image, step: ImageEnhance.Brightness(image).enhance(0.7 + step / 10),
    "crop": lambda image, step: image.crop((step % 2 * 4, step, 80 - step, 80 - step % 3 * 2)),
}


@owners
@pytest.mark.parametrize("change", CHANGES)
def test_pixels_show_a_source_whose_names_say_nothing(tmp_path, change, owner):
    sources = {
        save(CHANGES[change](scene(at), step), tmp_path / CLASSES[at % 2] / f"{scramble(at, step)}.jpg"): at
        for at in range(24)
        for step in range(5)
    }
    parts, notes = read(tmp_path, owner=owner)
    assert_apart(parts, lambda file, _: sources[file], 24)
    assert notes == [
        "Images of one clip, person or photograph stay together: 24 sources (--sources none turns this off)"
    ]
    parts, notes = read(tmp_path, owner=owner, sources="none")
    assert (notes, {part.sources for part in parts}) == ([], {None})


@owners
@pytest.mark.parametrize(
    "form", ["{0}/clip{1}_frame_{2}.png", "train/{0}/visit{1}/{2}.png", "{0}/clip{1}/{2}.png", "{0}/p{1}_{2}.png"]
)
def test_names_show_a_source_whose_pixels_say_nothing(tmp_path, form, owner):
    sources = {
        save(scene([at, step]), tmp_path / form.format(CLASSES[at % 2], at, step)): at
        for at in range(20)
        for step in range(3)
    }
    if "visit" in form:
        for name in CLASSES:
            sources[save(scene(len(sources)), tmp_path / "train" / name / "single.png")] = name
    assert_apart(read(tmp_path, owner=owner)[0], lambda file, _: sources[file], len({*sources.values()}))


@owners
def test_different_objects_on_one_background_keep_their_sides(tmp_path, owner):
    rng = np.random.default_rng(0)
    for at in range(120):
        image = scene(0)
        left, top = rng.integers(0, 60, 2).tolist()
        ImageDraw.Draw(image).ellipse((left, top, left + 12, top + 12), fill=(*rng.integers(0, 256, 3).tolist(),))
        save(image, tmp_path / CLASSES[at % 2] / f"IMG_{at:04}.jpg")
    (found, notes), (plain, _) = (read(tmp_path, owner=owner, sources=sources) for sources in (None, "none"))
    assert (notes, {part.sources for part in found}) == ([], {None})
    assert [part.files.tolist() for part in found] == [part.files.tolist() for part in plain]


@owners
@pytest.mark.parametrize("name", ["frame{}".format, "{:04}".format, scramble], ids=["frames", "numbers", "hashes"])
def test_one_video_is_tested_on_one_end(tmp_path, name, owner):
    view = scene(0, 400)
    times = {
        save(view.crop((2 * at, 0, 2 * at + 80, 80)), tmp_path / CLASSES[at // 10 % 2] / f"{name(at)}.jpg"): at
        for at in range(160)
    }
    parts, (note,) = read(tmp_path, owner=owner)
    trained, tested = (collect(parts, split, lambda file, _: times[file]) for split in ("train", "test"))
    # Hashes do not show which end is the later one.
    assert min(tested) > max(trained) or (name is scramble and max(tested) < min(trained))
    assert (len(tested), "later frames are tested" in note) == (40, True)
    assert count_sources([part for part in parts if part.held_out]) == 4


def test_a_fixed_camera_is_tested_on_later_frames(tmp_path):
    for at in range(160):
        image = scene(0)
        left, top = (30 + 28 * np.sin([at / 9, at / 14])).tolist()
        ImageDraw.Draw(image).ellipse((left, top, left + 16, top + 16), fill="white")
        save(image, tmp_path / CLASSES[at // 10 % 2] / f"{at:04}.jpg")
    parts, _ = read(tmp_path)
    trained, tested = (collect(parts, split, lambda file, _: int(file.stem)) for split in ("train", "test"))
    assert max(trained) < min(tested)


def test_a_sources_key_does_not_depend_on_other_files_or_clients(tmp_path):
    def find_keys(**options):
        parts, _ = read(tmp_path, **options)
        return {file: key for part in parts for file, key in zip(part.files, part.sources.tolist(), strict=True)}

    found = []
    for frames in (3, 5):
        for at in range(4 * frames):
            for step in range(frames):
                save(scene([at, step]), tmp_path / CLASSES[at % 2] / f"clip{at}_frame{step}.png")
        found.append(find_keys(clients=frames))
    assert found[0].items() < found[1].items() == find_keys(owner="site").items()


def test_a_table_of_labels_names_the_sources(tmp_path):
    names = [save(scene(at), tmp_path / f"{at}.png").name for at in range(60)]
    numbers = np.arange(60)
    table = {
        "file": names,
        "label": np.take(CLASSES, numbers // 3 % 2),
        "lesion_id": numbers // 3,
        "farm": numbers // 6,
    }
    pd.DataFrame(table).to_csv(tmp_path / "labels.csv", index=False)
    assert_apart(read(tmp_path)[0], lambda file, _: int(file.stem) // 3, 20)
    assert_apart(read(tmp_path, sources="farm")[0], lambda file, _: int(file.stem) // 6, 10)
    with pytest.raises(UsageError, match="--sources is barn, but no table"):
        read(tmp_path, sources="barn")


def test_a_column_of_sources_is_refused_without_a_table(tmp_path):
    for at in range(6):
        save(scene(at), tmp_path / CLASSES[at % 2] / f"{at}.png")
    with pytest.raises(UsageError, match="--sources is farm, but no table with the classes"):
        read(tmp_path, sources="farm")
    with pytest.raises(UsageError, match="--sources is farm, but images with boxes have no columns"):
        open_box_source(get_task("detection"), YoloFolder, ImportHoldOut(sources="farm"), (), has_share=False)


def test_a_test_split_without_new_sources_gets_some_from_the_training_split(tmp_path):
    for at in range(20):
        for step, split in enumerate(("train", "train", "test")):
            save(scene([at, step]), tmp_path / split / CLASSES[at % 2] / f"{at}_jpg.rf.{scramble(at, step)}.jpg")
    parts, (note,) = read(tmp_path)
    trained, tested = ({*collect(parts, split, lambda file, _: file.name[:3])} for split in ("train", "test"))
    assert (len(tested - trained), "Too few of the test split's sources are new" in note) == (6, True)
    assert not any("test" in file.parts[-3:] for file in collect(parts, "train", lambda file, _: file))


@pytest.mark.parametrize("splits", [("",) * 4, ("train", "train", "train", "valid", "test")], ids=["drawn", "own"])
def test_a_detector_validates_on_other_clips_than_it_trains_on(tmp_path, splits):
    (tmp_path / "classes.txt").write_text("cat\n")
    for at in range(20):
        for step, split in enumerate(splits):
            path = save(scene([at, step]), tmp_path / split / f"clip{at:02}_mp4-{step}_jpg.rf.{scramble(at, step)}.jpg")
            path.with_suffix(".txt").write_text("0 0.5 0.5 0.5 0.5")
    parts = [
        *ImageSource(
            get_task("detection").changed(validation_share=0.2), YoloFolder(tmp_path), ImportHoldOut(together=100)
        )
    ]
    trained, validated, tested = (
        {file.name[:6] for part in parts if part.split == split for file in part.files}
        for split in ("train", "validation", "test")
    )
    assert (trained & validated, count_sources(parts)) == (set(), 20)
    assert validated
    assert len(tested - trained - validated) >= 3


def test_a_detector_trains_on_the_only_clip_of_a_class(tmp_path):
    (tmp_path / "classes.txt").write_text("cat\nowl\nfox\n")
    for at, step in np.ndindex(8, 3):
        path = save(scene([at, step]), tmp_path / f"clip{at:02}_mp4-{step}_jpg.rf.{scramble(at, step)}.jpg")
        path.with_suffix(".txt").write_text(f"0 0.5 0.5 0.5 0.5\n{at if at < 3 else 0} 0.2 0.2 0.1 0.1")
    task = get_task("detection").changed(validation_share=0.2)
    for seed in range(8):
        parts = [*ImageSource(task, YoloFolder(tmp_path), ImportHoldOut(seed=seed, together=100))]
        assert {part.split for part in parts} >= {"train", "test"}
        assert {file.name[:6] for part in parts if part.split == "train" for file in part.files} >= {"clip01", "clip02"}


def task_of(kind):
    task = edited(CLASSES, x=TensorSpec(name="x", shape=kind.shape))
    return task.changed(input_spec=InputSpec(kind=kind.to_json()))


def write_sound(path, samples):
    path.parent.mkdir(exist_ok=True)
    soundfile.write(path, samples, 16000, "FLOAT")


@owners
@pytest.mark.parametrize(("form", "length"), [("1-{0}-{1}-0.wav", 8000), ("{0}.wav", 24000)])
def test_the_clips_and_windows_of_a_recording_stay_together(tmp_path, form, length, owner):
    rng = np.random.default_rng(0)
    for at in range(20):
        for take in "AB":
            write_sound(tmp_path / CLASSES[at % 2] / form.format(100 + at, take), rng.uniform(-0.5, 0.5, length))
    parts, (note,) = read(tmp_path, task_of(SOUND), owner)
    assert_apart(parts, lambda file, _: file.name[:5], 20)
    assert "stay together: 20 sources" in note


@owners
def test_a_class_with_one_long_sound_is_tested_on_its_end(tmp_path, owner):
    for at, name in enumerate(CLASSES):
        write_sound(tmp_path / name / "all.wav", np.linspace(0.1, 0.8 + at / 10, 244_000))
    parts, (note,) = read(tmp_path, task_of(SOUND.model_copy(update={"copies": 0})), owner, clients=2)
    for name in CLASSES:
        trained, tested = (
            np.array([x for label, x in collect(parts, split, lambda file, x: (file.parent.name, x)) if label == name])
            for split in ("train", "test")
        )
        assert trained.max() < tested.min()
        assert len(trained) + len(tested) == 59, "one of 60 windows overlaps both"
    assert count_sources([part for part in parts if part.held_out]) >= 12
    assert "tested on their ends" in note


def write_log(path, runs, first=0, **columns):
    """Write runs of 40 rows, in which each reading is its run's number and a fraction."""
    rows = np.arange(40 * len(runs))
    table = {"time": rows / 10, "a": first + rows / 40, "label": np.repeat([CLASSES[run] for run in runs], 40)}
    pd.DataFrame(table | {name: np.repeat(values, 40) for name, values in columns.items()}).to_csv(path, index=False)


@owners
def test_whole_logs_are_tested_if_there_are_enough(tmp_path, owner):
    for at in range(20):
        write_log(tmp_path / f"{at}.csv", [0, 1], 2 * at)
    parts, notes = read(tmp_path, task_of(LOGS), owner)
    assert_apart(parts, lambda _, x: int(x.min()) // 2, 20)
    assert notes == ["Windows of one log stay together: 20 sources (--sources none turns this off)"]


@pytest.mark.parametrize(("column", "given"), [("subject_id", None), ("cow", "cow")])
def test_a_logs_column_of_ids_has_its_sources(tmp_path, column, given):
    write_log(tmp_path / "all.csv", [0, 1] * 20, **{column: np.arange(40) // 2 % 10})
    parts, (note,) = read(tmp_path, task_of(LOGS), sources=given)
    assert_apart(parts, lambda _, x: int(x.min()) // 2 % 10, 10)
    assert note.startswith(f"Windows with the same {column} stay together: 10 sources")
    with pytest.raises(DataFileInvalid, match=r"barn.*--sources"):
        read(tmp_path, task_of(LOGS), sources="barn")


@owners
def test_a_single_log_is_tested_on_whole_later_runs(tmp_path, owner):
    write_log(tmp_path / "all.csv", [0, 1] * 17)
    parts, (note,) = read(tmp_path, task_of(LOGS), owner)
    trained, tested = (collect(parts, split, lambda _, x: int(x.min())) for split in ("train", "test"))
    assert max(trained) < min(tested)
    assert 5 <= count_sources([part for part in parts if part.held_out]) <= len({*tested})
    assert note.startswith("Later windows of each class are tested")


@pytest.mark.parametrize("ids", [np.ones, np.arange], ids=["of one device", "of rows"])
def test_logs_are_the_sources_if_their_ids_tell_nothing(tmp_path, ids):
    for at in range(20):
        write_log(path := tmp_path / f"{at}.csv", [0, 1], 2 * at)
        pd.read_csv(path).assign(device_id=ids(80)).to_csv(path, index=False)
    assert_apart(read(tmp_path, task_of(LOGS))[0], lambda _, x: int(x.min()) // 2, 20)


def test_a_table_of_logs_names_their_sources(tmp_path):
    for at in range(24):
        write_log(path := tmp_path / f"{at}.csv", [0], at)
        pd.read_csv(path).drop(columns="label").to_csv(path, index=False)
    table = {"file": [f"{at}.csv" for at in range(24)], "label": [*CLASSES] * 12, "cow": np.arange(24) // 3}
    pd.DataFrame(table).to_csv(tmp_path / "labels.csv", index=False)
    assert_apart(read(tmp_path, task_of(LOGS), sources="cow")[0], lambda _, x: int(x.min()) // 3, 8)
