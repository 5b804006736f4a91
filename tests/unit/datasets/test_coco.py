"""COCO files in the forms that users and tools write.

The result is the same, or a note or an error explains the difference.
"""

import json
import os
import unicodedata
from functools import partial

import pytest

from edgetrain import limits
from edgetrain.datasets.arrays.client_files import HoldOut
from edgetrain.datasets.boxes.coco import CocoFolder
from edgetrain.datasets.boxes.images import ImageSource
from edgetrain.datasets.options import DataOptions
from edgetrain.datasets.sources import MAX_EXAMPLES
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.images.decoding import read_image
from edgetrain.tasks.base import Task
from edgetrain.tasks.builtin.detection import Detection
from edgetrain.tasks.registry import get_task
from tests.helpers.fakes.coco import SIZES, THINGS, annotation, document, jpeg, things, write
from tests.helpers.fakes.images import exif


def change_all(part, **changes):
    """Change every entry, to a value or by a function of the existing value."""

    def change(found):
        for entry in found[part]:
            for name, value in changes.items():
                entry[name] = value(entry.get(name)) if callable(value) else value

    return change


def one(part, place, *without, **changes):
    def change(found):
        found[part][place].update(changes)
        for name in without:
            del found[part][place][name]

    return change


def both(*changes):
    return lambda found: [change(found) for change in changes]


def pets(found):
    """Roboflow adds the data set's name as a category."""
    found["categories"] += [{"id": 0, "name": "pets", "supercategory": "none"}]
    found["categories"] += [{"id": 99, "name": "cat", "supercategory": "pets"}]


def twice(found):
    """Two annotators drew boxes in one image."""
    found["images"].append(found["images"][0] | {"id": 70})
    found["annotations"][1]["image_id"] = 70


def only_addresses(found):
    """LVIS has URLs instead of file names."""
    for image in found["images"]:
        image["coco_url"] = f"http://host/{image.pop('file_name')}"


IDS = {"images": ("id",), "annotations": ("id", "image_id", "category_id"), "categories": ("id",)}
SAME = {
    "as it is": lambda found: None,
    "ids of text": both(*(change_all(part, **dict.fromkeys(names, str)) for part, names in IDS.items())),
    "ids with a point": both(*(change_all(part, **dict.fromkeys(names, float)) for part, names in IDS.items())),
    "ids that are names": both(change_all("images", id="i{}".format), change_all("annotations", image_id="i{}".format)),
    "annotations without ids": change_all("annotations", id=None),
    "an annotation's id twice": one("annotations", 1, id=1),
    "crowds of text": change_all("annotations", iscrowd=lambda crowd: str(bool(crowd)).lower()),
    "sizes with a point": change_all("images", width=float, height=float),
    "no sizes": change_all("images", width=None, height=None),
    "boxes of text": change_all("annotations", bbox=lambda box: [str(number) for number in box]),
    "an outline without a box": one("annotations", 0, "bbox"),
    "an outline of points": one("annotations", 0, "bbox", segmentation=[[[100, 50], [300, 50], [300, 150]]]),
    "an outline in one list": one("annotations", 0, "bbox", segmentation=[100, 50, 300, 50, 300, 150]),
    "paths of Windows": change_all("images", file_name=lambda name: name.replace("/", "\\")),
    "paths of a disk": change_all("images", file_name=lambda name: "C:\\Users\\me\\" + name.replace("/", "\\")),
    "a folder before all": change_all("images", file_name="images/train/{}".format),
    "a folder above": change_all("images", file_name="../../upload/{}".format),
    "addresses": change_all("images", file_name="https://host/data/{}?token=1".format),
    "files on Label Studio's disk": change_all("images", file_name="/data/local-files/?d=me%2F{}".format),
    "only addresses": only_addresses,
    "paths with signs for letters": change_all(
        "images", file_name=lambda name: name.replace("a", "%61").replace(".", "%2E")
    ),
    "areas of boxes and of outlines": both(
        change_all("annotations", area=20_000), one("annotations", 1, area=1820), one("annotations", 3, area="1200.0")
    ),
    "another letter case": change_all("images", file_name=str.upper),
    "an image twice": lambda found: found["images"].append(found["images"][0]),
    "two images of one file": twice,
    "a name for the whole set": pets,
}


@pytest.mark.parametrize("how", SAME)
def test_the_same_things_are_in_the_images(tmp_path, how):
    collection = CocoFolder(*write(tmp_path, SAME[how]))
    assert things(collection) == THINGS
    assert (collection.labels[:2], collection.clients()) == (("person", "dog"), ["door", "gate"])
    assert {image.where.split()[0]: (image.width, image.height) for image in collection} == {
        str(tmp_path / name): size for name, size in SIZES.items()
    }


def test_a_class_may_have_the_name_of_its_project_in_every_split(tmp_path):
    def roboflow(found):
        found["categories"] = [{"id": 0, "name": "dog", "supercategory": "none"}] + [
            category | {"supercategory": "dog"} for category in found["categories"]
        ]

    for split in ("train", "valid", "test"):
        write(tmp_path / split, roboflow)[0].rename(tmp_path / split / "_annotations.coco.json")
        for image in (tmp_path / split).rglob("*.jpg"):  # equal images would be in only one split
            image.write_bytes(image.read_bytes() + split.encode())
    collection = CocoFolder(tmp_path)
    assert (collection.labels, things(collection), len([*collection])) == (("person", "dog"), THINGS, 12)
    assert not any("categories" in note for note in collection.notes)


@pytest.mark.parametrize(
    ("annotated", "expected"),
    [
        ((7, 3, 9, 1), []),
        ((7, 7, 9), ["Images without a box, which count as background: 2 of 4"]),
        ((7, 7), ["Warning: 3 of 4 images have no box, and so teach that nothing is in them"]),
    ],
)
def test_images_without_a_box_are_counted(tmp_path, annotated, expected):
    boxes = [annotation(at, image, 18, [at, 0, 20, 20]) for at, image in enumerate(annotated)]
    collection = CocoFolder(*write(tmp_path, lambda found: found.update(annotations=boxes)))
    assert [note.split(". ")[0] for note in collection.notes] == expected


def less(name, place=None):
    """Return the expected result without an image, or without an object in it."""
    left = {other: found for other, found in THINGS.items() if other != name}
    return left if place is None else {**THINGS, name: THINGS[name][:place] + THINGS[name][place + 1 :]}


NO_AREA = "Skipped boxes without area in their image: 1 (door/a.jpg)"
NOT_THERE = "Skipped images that are not in the folder: 1"
LEFT_OUT = {
    "a box without height": (one("annotations", 0, bbox=[100, 50, 3.5, 0]), less("a.jpg", 0), NO_AREA),
    "a box outside": (one("annotations", 0, bbox=[400, 50, 10, 10]), less("a.jpg", 0), NO_AREA),
    "no box": (
        one("annotations", 2, bbox=[]),
        less("c.jpg", 0),
        "Skipped annotations without a box: 1 (annotation 5)",
    ),
    "a missing image": (
        one("images", 1, file_name="door/z.jpg"),
        less("b.jpg"),
        f"{NOT_THERE} (door/z.jpg)",
    ),
    "a name that no file can have": (
        one("images", 1, file_name="door/\0.jpg"),
        less("b.jpg"),
        f"{NOT_THERE} ('door/\\x00.jpg')",
    ),
    "an image that is not listed": (
        one("annotations", 3, image_id=400),
        less("d.jpg", 0),
        "Skipped annotations of images that the file does not list: 1 (image 400)",
    ),
    "another shape": (
        one("images", 1, width=300),
        less("b.jpg"),
        "Skipped images whose shape differs from the annotation file: 1 (door/b.jpg: 400 x 200, not 300 x 200)",
    ),
    "an annotation twice": (
        lambda found: found["annotations"].append(found["annotations"][0]),
        THINGS,
        "Skipped duplicate annotations: 1 (with the same box)",
    ),
    "annotations of merged files": (
        lambda found: found["annotations"].extend([one | {"id": one["id"] + 10} for one in found["annotations"]]),
        THINGS,
        "Skipped duplicate annotations: 4 (with the same box)",
    ),
    "an image of merged files": (
        lambda found: (
            found["images"].append(found["images"][3] | {"id": 70}),
            found["annotations"].append(found["annotations"][3] | {"id": 70, "image_id": 70}),
        ),
        THINGS,
        "Skipped duplicate annotations: 1 (with the same box)",
    ),
    "a crowd": (lambda found: None, THINGS, "Crowd regions, which are ignored in training: 1 (door/a.jpg)"),
    "a name for the whole set": (
        pets,
        THINGS,
        "Skipped categories without annotations that are not classes: 1 (pets)",
    ),
}


@pytest.mark.parametrize("what", LEFT_OUT)
def test_what_cannot_be_learned_from_is_left_out_and_counted(tmp_path, what):
    change, left, note = LEFT_OUT[what]
    collection = CocoFolder(*write(tmp_path, change))
    assert things(collection) == left
    assert note in collection.notes


def test_boxes_are_cut_at_the_edge(tmp_path):
    collection = CocoFolder(*write(tmp_path, one("annotations", 0, bbox=[-30, 150, 80, 90])))
    assert things(collection)["a.jpg"][0] == ("dog", [0, 150, 50, 50], False)


def counted_from_0(found):
    """Images are counted from 1, but annotations refer to them from 0."""
    for number in range(4):
        found["images"][number]["id"] = number + 1
        found["annotations"][number]["image_id"] = number


REFUSED = {
    "an unknown category": (
        one("annotations", 2, category_id=4),
        r"annotation 5: category 4 does not exist: expected one of 1, 18",
    ),
    "an image's id twice": (
        one("images", 2, id=7),
        r"two images have the id 7, 'door/a.jpg' and 'gate/c.jpg'",
    ),
    "a category's id twice": (one("categories", 1, id=18), r"two categories have the id 18"),
    "a name of two groups": (
        both(one("categories", 0, supercategory="colour", name="yes"), one("categories", 1, name="yes")),
        r"two categories are named 'yes', in 'person' and in 'colour'",
    ),
    "no id": (one("images", 1, "id"), r"entry 1 of images has no id"),
    "a crowd or not": (one("annotations", 1, iscrowd="maybe"), r"annotation 2: iscrowd is 'maybe': expected 0 or 1"),
    "no categories": (lambda found: found.pop("categories"), r"the file has no categories: expected a COCO file"),
    "no annotations": (lambda found: found["annotations"].clear(), r"the file has no annotations with a box"),
    "ids of two kinds": (
        counted_from_0,
        r"the images have the ids 1 to 4, but the annotations refer to images 0 to 3: expected the same ids",
    ),
    "shares": (
        change_all("annotations", bbox=[0.1, 0.2, 0.3, 0.4]),
        (
            r"all boxes are smaller than one pixel, such as \[0.1, 0.2, 0.3, 0.4\]: expected \[x, y, width, "
            r"height\] in pixels"
        ),
    ),
    "corners, as areas tell": (
        both(
            one("annotations", 0, bbox=[100, 50, 150, 90], area=2000),
            one("annotations", 2, bbox=[5, 0, 100, 60], area=5700.2),
        ),
        r"2 boxes have the area of \[xmin, ymin, xmax, ymax\]: expected \[x, y, width, height\] in pixels",
    ),
    "centres": (
        change_all("annotations", bbox=[220, 130, 100, 120]),
        r"box \[220.0, 130.0, 100.0, 120.0\] extends beyond its image, like many others: .* not the centre, width",
    ),
    "corners": (
        change_all("annotations", bbox=[150, 100, 290, 190]),
        r"box \[150.0, 100.0, 290.0, 190.0\] extends beyond its image, like many others: .* not \[xmin, ymin,",
    ),
}


@pytest.mark.parametrize("what", REFUSED)
def test_what_may_mean_several_things_is_refused(tmp_path, what):
    change, sentence = REFUSED[what]
    with pytest.raises(DataFileInvalid, match=f"instances.json: {sentence}"):
        CocoFolder(*write(tmp_path, change))


@pytest.mark.parametrize(
    ("own", "sentence"),
    [
        (
            {"_via_settings": {}, "_via_img_metadata": {}},
            "this is a project of VIA: export its annotations in COCO format",
        ),
        (
            {"version": "5.0", "shapes": [], "imagePath": "a.jpg"},
            "this is a labelme file for one image: convert all of them",
        ),
        (
            [{"id": 1, "annotations": [{"completed_by": 1}]}],
            "Label Studio's own format: export the annotations in COCO format",
        ),
    ],
)
def test_a_programs_own_format_is_named(tmp_path, own, sentence):
    (tmp_path / "x.json").write_text(json.dumps(own))
    with pytest.raises(DataFileInvalid, match=sentence):
        CocoFolder(tmp_path / "x.json", tmp_path)


def test_a_text_that_ends_early_is_named(tmp_path):
    (tmp_path / "x.json").write_text('{"images": [')
    with pytest.raises(DataFileInvalid, match=r"x.json is not JSON: parse error: premature EOF"):
        CocoFolder(tmp_path / "x.json", tmp_path)


def test_another_folder_is_proposed(tmp_path):
    file, folder = write(tmp_path / "set", change_all("images", file_name=lambda name: name.split("/")[1]))
    with pytest.raises(
        DataFileInvalid, match=r"\S+set contains none of the 4 images, such as 'a.jpg': some are in \S+set/door"
    ):
        CocoFolder(file, folder)


def test_images_without_any_box_are_refused(tmp_path):
    file, folder = write(tmp_path)
    for name in ("door/a.jpg", "gate/c.jpg", "gate/d.jpg"):
        (folder / name).unlink()
    with pytest.raises(DataFileInvalid, match=r"the images in .* have no boxes. Skipped .*: 3 \(door/a.jpg"):
        CocoFolder(file, folder)


# --- images


@pytest.mark.parametrize(
    ("body", "reason"),
    [
        (jpeg(400, 200)[:-40], "the image is damaged: it ends too early"),
        (b"GIF89a", "the bytes are neither a JPEG nor a PNG file"),
        (b"", "the image is empty: expected a JPEG or PNG file"),
    ],
)
def test_a_bad_image_is_left_out(tmp_path, body, reason):
    file, folder = write(tmp_path)
    (folder / "door/a.jpg").write_bytes(body)
    collection = CocoFolder(file, folder)
    assert list(things(collection)) == ["b.jpg", "d.jpg", "c.jpg"]
    assert f"Skipped images that cannot be read: 1 (door/a.jpg: {reason})" in collection.notes


def test_an_image_that_is_damaged_inside_is_left_out_until_it_is_replaced(tmp_path):
    file, folder = write(tmp_path)
    image = folder / "door/a.jpg"
    body = image.read_bytes()
    counts = body.index(b"\xff\xc4") + 5  # of a Huffman table
    image.write_bytes(body[:counts] + b"\xff" * 16 + body[counts + 16 :])
    collection = CocoFolder(file, folder)
    description = collection.description()
    assert list(things(collection)) == ["b.jpg", "d.jpg", "c.jpg"]
    assert any("door/a.jpg: the image is damaged: it cannot be decoded" in note for note in collection.notes)

    image.write_bytes(body)
    os.utime(image, (0, 0))  # the clock of files is coarse
    collection = CocoFolder(file, folder)
    assert "a.jpg" in things(collection)
    assert collection.description() != description


def test_nothing_but_bad_images_is_refused(tmp_path):
    file, folder = write(tmp_path)
    for name in SIZES:
        (folder / name).write_bytes(b"<html>not found</html>")
    with pytest.raises(
        DataFileInvalid, match=r"no image is usable for training. Skipped .*: 4 \(door/b.jpg: the bytes are"
    ):
        list(ImageSource(get_task("detection"), CocoFolder(file, folder), HoldOut()))


def test_a_photograph_of_any_size_is_scaled_with_its_boxes(tmp_path):
    file, folder = write(
        tmp_path, both(one("images", 0, width=8000, height=4000), one("annotations", 0, bbox=[2000, 1000, 4000, 2000]))
    )
    (folder / "door/a.jpg").write_bytes(jpeg(8000, 4000))
    collection = CocoFolder(file, folder)
    image = next(image for image in collection if image.name == "door/a.jpg")
    assert (image.width, image.height) == (limits.DETECTION_SIDE, limits.DETECTION_SIDE // 2)
    assert read_image(image.read()).rgb.shape == (512, 1024, 3)
    assert things(collection)["a.jpg"][0] == ("dog", [256, 128, 512, 256], False)
    assert "Scaled large images to 1,024 pixels: 1 (door/a.jpg)" in collection.notes


def test_an_image_that_was_scaled_since_keeps_its_boxes_in_place(tmp_path):
    file, folder = write(tmp_path)
    (folder / "door/a.jpg").write_bytes(jpeg(200, 100))
    assert things(CocoFolder(file, folder))["a.jpg"][0] == ("dog", [50, 25, 100, 50], False)


#: Upright, the image is 200 x 400 with the dog at [20, 300, 60, 80].
#: EXIF orientation 6 rotates the stored pixels clockwise by 90 degrees.
UPRIGHT = ("dog", [20, 300, 60, 80], False)
TURNED = {
    "a program that turns images": ({"width": 200, "height": 400}, {"bbox": [20, 300, 60, 80]}, {}),
    "a program that does not": ({"width": 400, "height": 200}, {"bbox": [300, 120, 80, 60]}, {}),
    "a size from before the turn": ({"width": 400, "height": 200}, {"bbox": [20, 300, 60, 80]}, {}),
    "Label Studio": (
        {"width": 400, "height": 200},
        {"bbox": [20, 300, 60, 80], "segmentation": []},
        {"contributor": "Label Studio"},
    ),
    "Label Studio's outlines": (
        {"width": 400, "height": 200},
        {"bbox": [40, 150, 120, 40], "segmentation": [[40, 150, 160, 150, 160, 190]]},
        {"contributor": "Label Studio"},
    ),
}


@pytest.mark.parametrize("how", TURNED)
def test_boxes_are_correct_in_an_image_that_exif_rotates(tmp_path, how):
    size, box, info = TURNED[how]
    file, folder = write(
        tmp_path, both(one("images", 0, **size), one("annotations", 0, **box), lambda found: found.update(info=info))
    )
    (folder / "door/a.jpg").write_bytes(jpeg(400, 200, exif=exif(6)))
    assert things(CocoFolder(file, folder))["a.jpg"][0] == UPRIGHT


def test_one_turned_image_among_many_shows_what_the_boxes_refer_to(tmp_path):
    names = [f"door/{number:03}.jpg" for number in range(210)]

    def add_images(found):
        found["images"] += [
            {"id": 100 + at, "file_name": name, "width": 8, "height": 8} for at, name in enumerate(names)
        ]

    size, box, _ = TURNED["a size from before the turn"]
    file, folder = write(tmp_path, both(one("images", 0, **size), one("annotations", 0, **box), add_images))
    (folder / "door/a.jpg").write_bytes(jpeg(400, 200, exif=exif(6)))
    for number, name in enumerate(names):
        (folder / name).write_bytes(jpeg(8, 8, colour=(number, 0, 0)))
    assert things(CocoFolder(file, folder))["a.jpg"][0] == UPRIGHT


def test_a_program_that_turns_no_image_turns_none_upside_down(tmp_path):
    file, folder = write(tmp_path)
    (folder / "door/b.jpg").write_bytes(jpeg(400, 200, exif=exif(8)))
    (folder / "gate/d.jpg").write_bytes(jpeg(300, 300, exif=exif(3)))
    assert things(CocoFolder(file, folder))["d.jpg"] == [("dog", [260, 240, 30, 40], False)]


# --- clients


def test_a_number_of_clients_wins_over_cameras_and_folders(tmp_path):
    file, folder = write(tmp_path, one("images", 0, camera="porch"))
    assert CocoFolder(file, folder).clients() == ["door", "gate", "porch"]
    assert CocoFolder(file, folder, clients=2).clients() == ["client-000", "client-001"]
    first, again = (CocoFolder(file, folder, clients=2) for _ in range(2))
    assert [image.client for image in first] == [image.client for image in again]
    with pytest.raises(DataFileInvalid, match="3 clients are too many for 4 images: expected at least two"):
        CocoFolder(file, folder, clients=3)


def test_a_folder_that_all_images_share_is_no_client(tmp_path):
    def renamed(found):
        found["images"] = [image | {"file_name": f"images/{image['id']}.jpg"} for image in found["images"]]

    file, folder = write(tmp_path, renamed)
    for image in document()["images"]:
        (folder / "images").mkdir(exist_ok=True)
        (folder / "images" / f"{image['id']}.jpg").write_bytes(jpeg(image["width"], image["height"]))
    for place in (folder, folder / "images"):
        assert CocoFolder(file, place).clients() == ["client-000", "client-001"], "two images each"


def test_clients_are_called_after_folders_of_any_name(tmp_path):
    names = {"door": "Vordere Tür", "gate": "東京"}

    def renamed(found):
        for image in found["images"]:
            folder, name = image["file_name"].split("/")
            image["file_name"] = f"{names[folder]}/{name}"

    file, folder = write(tmp_path, renamed)
    for name, other in names.items():
        (folder / name).rename(folder / unicodedata.normalize("NFD", other))  # as in a zip file from macOS
    collection = CocoFolder(file, folder)
    assert collection.clients() == ["Vordere-Tur", "client-130016b259"]
    assert any(note.endswith("東京 is client-130016b259") for note in collection.notes)


def test_too_many_images_of_a_client_are_refused_before_any_is_read(tmp_path, monkeypatch):
    monkeypatch.setattr(
        "edgetrain.datasets.boxes.annotated_folder.read_header", partial(pytest.fail, "an image is read")
    )
    with pytest.raises(
        DataFileInvalid, match="client door has 2 images: expected at most 1; split them with --clients 4 or more"
    ):
        CocoFolder(*write(tmp_path), most_images=1)
    assert MAX_EXAMPLES == 10_000


# --- a task's classes


def test_a_tasks_classes_are_found_by_name(tmp_path):
    def renamed(found):
        found["categories"] = [{"id": 18, "name": "Dog"}, {"id": 1, "name": " PERSON"}, {"id": 2, "name": "1"}]
        found["annotations"].append(annotation(9, 3, 2, [1, 2, 30, 40]))

    collection = CocoFolder(*write(tmp_path, renamed), classes=("cat", "dog", "person"))
    assert collection.labels == ("cat", "dog", "person")
    assert things(collection) == THINGS
    assert "Skipped objects of classes that the task does not have: 1 (1)" in collection.notes


def test_a_detector_with_its_own_classes_keeps_them(tmp_path):
    class Pets(Detection):
        labels = ("dog", "cat")
        with_labels = Task.with_labels

    file, folder = write(tmp_path)
    wanted = DataOptions(coco=file, images=folder)
    assert wanted.data(Pets(), 0).labels == ("dog", "cat")
    assert wanted.data(Detection(), 0).labels == ("person", "dog")


def test_other_classes_than_the_tasks_are_refused(tmp_path):
    with pytest.raises(
        DataFileInvalid, match="its categories are person, dog: expected some of the task's classes cat, cow"
    ):
        CocoFolder(*write(tmp_path), classes=("cat", "cow"))


# --- programs


def test_a_turned_box_of_cvat_is_the_one_around_it(tmp_path):
    change = one("annotations", 0, bbox=[100, 50, 80, 40], attributes={"occluded": False, "rotation": 90.0})
    assert things(CocoFolder(*write(tmp_path, change)))["a.jpg"][0] == ("dog", [120, 30, 40, 80], False)
