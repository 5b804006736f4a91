"""`device run --keep`: doubtful images stay on the device,
and `device train` reads those that their owner has moved.
"""

import shutil
from dataclasses import dataclass, field, replace
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest
from PIL import Image

from edgetrain import limits
from edgetrain.clients.device.doubts import find_doubtful_class
from edgetrain.clients.device.keeping import Keeper, KeepOptions
from edgetrain.clients.device.scenes import Scenes, as_rgb, compute_sights
from edgetrain.common.text.option_words import as_flag
from edgetrain.contracts import TensorSpec
from edgetrain.datasets.holdout.train_test_split import HoldOut
from edgetrain.datasets.one_client import read_client
from edgetrain.datasets.opening import FolderOptions, open_folder
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.images.decoding import read_image
from edgetrain.models.detection.detections import Detection
from edgetrain.models.inference.answers import Answers
from tests.helpers.fakes.disks import full, killed, killed_at, stumbling_disk
from tests.helpers.fakes.images import exif, file_of
from tests.helpers.fakes.predictors import spec_for

LABELS = ("cat", "red fox")
#: Doubtful, and too weak to be reported.
FOX = Detection(1, 0.4, 0.25, 0.5, 0.75, 1.0)
CAT = Detection(0, 0.9, 0.0, 0.0, 0.25, 0.25)
SPEC = spec_for((32, 32, 3), LABELS).model_copy(
    update={"kind": "detection", "y": (TensorSpec(name="y", shape=(4, 6)),)}
)


def scene(seed: int) -> np.ndarray:
    blocks = np.random.default_rng(seed).integers(0, 200, (6, 8, 3), np.uint8)
    return np.array(Image.fromarray(blocks).resize((160, 120), Image.Resampling.BICUBIC))


@dataclass
class Camera:
    root: Path
    now: float = 0.0
    said: list[str] = field(default_factory=list)

    def __post_init__(self) -> None:
        self.folder = self.root / "kept"
        self.folder.mkdir(parents=True)
        self.start()

    def start(self, **options) -> None:
        chosen = replace(KeepOptions(self.folder, source=self.root), **options)
        self.keeper = Keeper(chosen, self.root, self.said.append, lambda: self.now)

    def see(self, image: int | np.ndarray | bytes, doubtful=(FOX,), labels=LABELS) -> int:
        """Return the number of images in the folder afterwards."""
        body = scene(image) if isinstance(image, int) else image
        body = body if isinstance(body, bytes) else file_of(Image.fromarray(body), "JPEG")
        self.keeper.offer(
            body,
            read_image(body).rgb,
            detections=(CAT, *(one for one in doubtful if one != FOX)),
            doubtful=doubtful,
            labels=labels,
        )
        return len(self.images())

    def images(self) -> list[Path]:
        return sorted(self.folder.glob("*.jpg"))

    def files(self) -> dict[str, bytes]:
        return {path.name: path.read_bytes() for path in self.folder.iterdir()}


@pytest.fixture
def camera(tmp_path) -> Camera:
    return Camera(tmp_path)


def learned(folder: Path):
    options = FolderOptions(owner="device", hold_out=HoldOut(0), validates=False)
    read = read_client(open_folder(folder, options), SPEC, as_flag)
    objects = [sorted(rows[rows[:, 0] >= 0, :5].round(3).tolist()) for rows in read.y["y"]]
    return SimpleNamespace(x=read.x, objects=objects, notes=" ".join(read.notes))


def moved(camera: Camera, images: list[Path], name: str = "data") -> Path:
    (folder := camera.root / name).mkdir(parents=True, exist_ok=True)
    for image in images:
        for file in (image, image.with_suffix(".txt")):
            shutil.move(file, folder)
    return folder


BOTH = [[0, 0, 0, 0.25, 0.25], [1, 0.25, 0.5, 0.75, 1]]


@pytest.mark.parametrize("with_classes", [True, False])
def test_only_what_the_owner_has_moved_is_learned(camera, with_classes):
    for seed in range(9):
        camera.see(seed)
    *emptied, corrected, right = camera.images()[:8]
    for image in emptied:
        image.with_suffix(".txt").write_text("")
    corrected.with_suffix(".txt").write_text("0 0.5 0.5 0.5 0.5\r\n")
    data = moved(camera, [*emptied, corrected, right])
    if with_classes:
        shutil.move(camera.folder / "classes.txt", data)
    read = learned(data)
    assert sorted(read.objects) == [*[[]] * 6, BOTH, [[0, 0.25, 0.25, 0.75, 0.75]]]
    assert ("0 cat, 1 red fox" in read.notes) != with_classes
    assert camera.see(9) == 2
    assert (camera.folder / "classes.txt").read_text() == "cat\nred fox\n"


CATEGORIES = (
    '{"categories": [{"id": 0, "name": "cat"}, {"id": 1, "name": "red fox"}], "info": {"contributor": "Label Studio"}}'
)


@pytest.mark.parametrize(
    "saved",
    [
        {"classes.txt": "cat\nred fox\n", "notes.json": CATEGORIES},
        {"classes.txt": "cat\nred fox\n", "tuesday/classes.txt": "Cat\r\nred fox\r\nowl\r\n"},
        {"labels.txt": "cat\nred fox", "a.json": '{"shapes": []}'},
    ],
)
def test_what_labelling_tools_save_beside_the_labels(camera, saved):
    camera.see(0)
    data = moved(camera, camera.images())
    for name, text in saved.items():
        (data / name).parent.mkdir(exist_ok=True)
        (data / name).write_text(text)
    assert learned(data).objects == [BOTH]


def test_only_images_without_objects_are_refused_with_the_reason(camera):
    camera.see(0)
    camera.images()[0].with_suffix(".txt").write_text("")
    with pytest.raises(DataFileInvalid, match="the label files are empty"):
        learned(moved(camera, camera.images()))


def test_a_description_with_other_numbers_is_pointed_out(camera):
    camera.see(0)
    data = moved(camera, camera.images())
    shutil.move(camera.folder / "classes.txt", data)
    (data / "data.yaml").write_text("names: [cat, red fox, owl]\n")
    assert "differ" not in learned(data).notes
    (data / "data.yaml").write_text("names: [red fox, cat]\n")
    assert "lists of classes that differ from data.yaml" in learned(data).notes


def test_the_whole_folder_may_be_moved(camera):
    (camera.root / "data").mkdir()
    for seed, day in enumerate(("monday", "tuesday")):
        assert camera.see(seed) == 1
        camera.folder.rename(camera.root / "data" / day)
    assert learned(camera.root / "data").objects == [BOTH, BOTH]


def test_images_are_upright_so_that_the_boxes_fit(camera):
    upright = np.zeros((1200, 1600, 3), np.uint8)
    upright[600:, 400:1200] = 255
    camera.see(file_of(Image.fromarray(np.rot90(upright)), "JPEG", exif=exif(6)))
    with Image.open(camera.images()[0]) as stored:
        assert (stored.size, dict(stored.getexif())) == ((1024, 768), {})
    read = learned(moved(camera, camera.images()))
    assert read.objects == [BOTH]
    assert read.x[0, 17:, 9:23].min() > 200 > read.x[0, :15].max()


def test_a_fixed_camera_keeps_a_scene_once(camera):
    rng = np.random.default_rng(0)
    view = scene(0)
    assert camera.see(view, doubtful=()) == 0
    for light in np.linspace(1.2, 0.5, 20):
        frame = view * light + rng.normal(0, 4, view.shape)
        frame[:40] = scene(int(rng.integers(99)))[:40]  # clouds
        shaken = replace(FOX, xmin=FOX.xmin + rng.uniform(-0.01, 0.01), ymin=FOX.ymin + rng.uniform(-0.01, 0.01))
        assert camera.see(frame.clip(0, 255).astype(np.uint8), (shaken,)) == 1
    moved(camera, camera.images())
    camera.start()
    assert camera.see(view) == 0, "neither a restart nor the move makes it new"
    assert camera.see(view, (FOX, replace(CAT, score=0.4))) == 1, "another doubt"
    view[60:, 40:120] = scene(1)[60:, 40:120]
    assert camera.see(view) == 2, "another thing in the same place"


def test_the_oldest_scenes_are_forgotten(tmp_path):
    sights = [compute_sights(scene(seed), [FOX]) for seed in range(3)]
    scenes = Scenes(tmp_path, most=2)
    for one in sights:
        scenes.add(one)
    for memory in (scenes, Scenes(tmp_path)):
        assert [*map(memory.has_all, sights)] == [False, True, True]


def test_a_live_camera_pauses_after_a_kept_frame(camera):
    camera.start(source=None)
    for frame in range(30):
        camera.now = frame * limits.DEVICE_KEEP_SECONDS / 10
        camera.see(frame)
    assert len(camera.images()) == 3


def test_at_its_limit_nothing_is_deleted_and_it_continues_when_there_is_room(camera):
    camera.see(0)
    camera.images()[0].with_suffix(".txt").write_text("0 0.5 0.5 0.1 0.1\n")
    (camera.folder / "notes.md").write_bytes(bytes(100_000))
    (camera.folder / "classes.txt").write_text("Cat\r\nred fox\r\nowl\r\n")
    before = camera.files()
    camera.start(megabytes=0.1)
    assert [camera.see(1), camera.see(2)] == [1, 1]
    assert camera.files() == before
    (said,) = camera.said
    assert "has reached its limit of 0.1 MB" in said
    (camera.folder / "notes.md").unlink()
    del before["notes.md"]
    assert camera.see(1) == 2
    assert before.items() <= camera.files().items()
    assert "again" in camera.said[1]


def test_it_leaves_room_on_the_disk(camera, monkeypatch):
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=199_000_000))
    assert camera.see(0) == 0
    assert "has less than 200 MB free" in camera.said[0]


def test_labels_with_other_classes_are_not_mixed(camera):
    camera.see(0)
    before = camera.files()
    camera.see(1, labels=LABELS[::-1])
    assert camera.files() == before
    assert "does not begin with the model's classes (red fox, cat)" in camera.said[0]


@pytest.mark.parametrize("stumble", [killed, full])
def test_a_kill_or_a_full_disk_at_any_step_leaves_whole_pairs(tmp_path, stumble):
    whole = Camera(tmp_path / "whole")
    with stumbling_disk() as steps:
        whole.see(0)
    (expected,) = whole.images()
    for step in range(len(steps)):
        camera = Camera(tmp_path / str(step))
        if stumble is killed:
            assert killed_at(step, lambda camera=camera: camera.see(0))
        else:
            with stumbling_disk(full, step):
                assert camera.see(0) or "No space left" in camera.said[0]
        for image in camera.images():
            assert image.read_bytes() == expected.read_bytes()
            assert image.with_suffix(".txt").read_bytes() == expected.with_suffix(".txt").read_bytes()
        camera.start()
        names = {name for name in camera.files() if not name.startswith(".edgetrain-keep")} - {"classes.txt"}
        assert names == {image.stem + ending for image in camera.images() for ending in (".jpg", ".txt")}
        before = len(camera.images())
        assert camera.see(1) == before + 1


# --- classifiers


@pytest.mark.parametrize(
    ("labels", "folders"),
    [
        (("cat", "Äpfel & Birnen"), ["cat", "Äpfel & Birnen"]),
        (("../up", ".hidden", "test", "a/b", "ok.", "x" * 300, "@eaDir", "fine"), [*"0123456", "fine"]),
    ],
)
def test_a_classifiers_images_are_learned_as_the_class_of_their_folder(camera, labels, folders):
    for label in range(len(labels)):
        body = file_of(Image.fromarray(scene(label)), "JPEG")
        doubtful = (Detection(label, 0.5, 0, 0, 1, 1),)
        for _ in range(2):
            camera.keeper.offer(body, read_image(body).rgb, detections=None, doubtful=doubtful, labels=labels)
    assert sorted(path.parent.name for path in camera.root.rglob("*.jpg")) == sorted(folders)
    (first,) = (camera.folder / folders[0]).iterdir()
    shutil.move(first, camera.folder / folders[1])
    options = FolderOptions(owner="device", hold_out=HoldOut(0))
    read = read_client(open_folder(camera.folder, options), spec_for((32, 32, 3), labels), as_flag)
    assert sorted(read.y["y"]) == [1, *range(1, len(labels))]


def test_the_limit_counts_the_folders_of_classes_and_a_class_without_any_name_is_said(camera):
    def offer(seed, labels):
        body = file_of(Image.fromarray(scene(seed)), "JPEG")
        doubtful = (Detection(0, 0.5, 0, 0, 1, 1),)
        camera.keeper.offer(body, read_image(body).rgb, detections=None, doubtful=doubtful, labels=labels)

    offer(0, ("a/b", "0"))
    assert "the class 'a/b' cannot be the name of a folder" in camera.said.pop()
    offer(1, LABELS)
    (image,) = camera.folder.rglob("*.jpg")
    camera.start(megabytes=1.5 * image.stat().st_size / 1e6)
    offer(2, LABELS)
    assert ([*camera.folder.rglob("*.jpg")], "reached its limit" in camera.said[-1]) == ([image], True)


@pytest.mark.parametrize(
    ("probabilities", "doubtful"),
    [((0.26, 0.74), [1]), ((0.24, 0.76), []), ((0.2, 0.55, 0.15, 0.1), [1]), ((0.55, *[0.15] * 3), [])],
)
def test_a_class_is_doubtful_if_the_next_one_is_close(probabilities, doubtful):
    answers = Answers(SimpleNamespace(thresholds=None), np.array([probabilities]))
    assert [one.label for one in find_doubtful_class(answers)] == doubtful


def test_an_image_with_sixteen_bits_is_kept_as_it_is(camera):
    levels = np.random.default_rng(0).integers(500, 700, (32, 32), np.uint16)
    body = file_of(Image.fromarray(levels), "PNG")
    doubtful = (Detection(0, 0.5, 0, 0, 1, 1),)
    pixels = as_rgb(levels[..., None].astype(np.float32) / 256)
    assert (pixels.shape, pixels.max() > 250) == ((32, 32, 3), True)
    camera.keeper.offer(body, pixels, detections=None, doubtful=doubtful, labels=("cold", "warm"))
    assert [path.read_bytes() for path in camera.folder.glob("cold/*.png")] == [body]
