"""YOLO in the forms that users and tools write.

The result is the same, or a note or an error explains the difference.
"""

import pytest

from edgetrain.datasets.boxes.yolo import YoloFolder
from edgetrain.errors import DataFileInvalid
from tests.helpers.fakes.box_sets import DOG, YOLO, splits, write_files
from tests.helpers.fakes.coco import jpeg, things
from tests.helpers.fakes.images import exif

NAMES = "cat\ndog\n"
ONE = {"a.jpg": None, "a.txt": YOLO, "classes.txt": NAMES}

SAME = {
    "as it is": {},
    "a byte order mark, CRLF and a comment": {"a.txt": "\ufeff# by me\r\n\r\n1 .5 .5 .5 .5 \r\n"},
    "UTF-16": {"a.txt": YOLO.encode("utf-16"), "classes.txt": NAMES.encode("utf-16")},
    "decimal commas and tabs": {"a.txt": "1\t0,5\t0,5\t0,5\t0,5"},
    "commas": {"a.txt": "1,0.5,0.5,0.5,0.5"},
    "commas and spaces": {"a.txt": "1, 0.5, 0.5, 0.5, 0.5"},
    "NumPy's savetxt": {"a.txt": "1.000e+00 5.000e-01 5.000e-01 5.000e-01 5.000e-01"},
    "a polygon": {"a.txt": "1 0.25 0.25 0.75 0.5 0.5 0.75"},
    "a pose": {"a.txt": "1 0.5 0.5 0.5 0.5 0.1 0.1 2", "data.yaml": "names: [cat, dog]\nkpt_shape: [1, 3]"},
    "names as a map": {"data.yaml": "names:\n\t1:\u00a0dog\n\t0: cat\nnc: 2", "classes.txt": "dog\ncat"},
}


@pytest.mark.parametrize("how", SAME)
def test_the_same_box_is_read(tmp_path, how):
    collection = YoloFolder(write_files(tmp_path, ONE | SAME[how]))
    assert (things(collection), collection.labels, collection.notes) == ({"a.jpg": [DOG]}, ("cat", "dog"), [])


def layout(image, label, words=("train", "val", "test")):
    stems = zip((words[0], *words), "abcd", strict=True)
    return {
        pattern.format(stem, word): body for word, stem in stems for pattern, body in ((image, None), (label, YOLO))
    }


def described(pattern, words=("train", "val", "test"), more=""):
    paths = "".join(
        f"{key}: {pattern.format(word)}\n" for key, word in zip(("train", "val", "test"), words, strict=True)
    )
    return f"{more}{paths}names: [cat, dog]\n"


def lists(folder, entry):
    stems = {"train": "ab", "val": "c", "test": "d"}
    return {f"{folder}{word}.txt": "\r\n".join(entry.format(stem) for stem in stems[word]) for word in stems}


VALID = ("train", "valid", "test")
ULTRALYTICS = layout("images/{1}/{0}.jpg", "labels/{1}/{0}.txt")
ROBOFLOW = layout("{1}/images/{0}.jpg", "{1}/labels/{0}.txt", VALID) | {"data.yaml": described("../{}/images", VALID)}
DARKNET = layout("data/obj/{0}.JPG", "data/obj/{0}.TXT") | {"data/obj.names": NAMES}
OBJ_DATA = "classes= 2\ntrain  = data/train.txt\nvalid=data/val.txt\ntest = data/test.txt\nnames = data/obj.names\n"
#: Files, and the path that is given.
LAYOUTS = {
    "Ultralytics": (ULTRALYTICS | {"pets.yml": described("images/{}", more="path: ../datasets/pets\n")}, ""),
    "data elsewhere": (
        {f"datasets/pets/{name}": body for name, body in ULTRALYTICS.items()}
        | {"cfg/pets.yaml": described("[images/{}]", more="path: ../datasets/pets\n")},
        "cfg/pets.yaml",
    ),
    "Roboflow": (ROBOFLOW | {"README.roboflow.txt": "Exported", "runs/args.yaml": "epochs: 3"}, ""),
    "the author's disk": (ROBOFLOW | {"data.yaml": described("C:\\Users\\me\\Pets\\{}\\Images", VALID)}, "data.yaml"),
    "folders only": (ULTRALYTICS | {"labels/train/classes.txt": NAMES, "labels/val/classes.txt": NAMES}, ""),
    "folders with long names": (layout("{1}_images/{0}.png", "{1}_labels/{0}.txt") | {"pets.names": NAMES}, ""),
    "Darknet": (DARKNET | lists("data/", "data/obj/{}.jpg") | {"data/obj.data": OBJ_DATA}, "data"),
    "Darknet's cfg": (DARKNET | lists("data/", "data/obj/{}.JPG") | {"cfg/obj.data": OBJ_DATA}, "cfg/obj.data"),
    "lists only": (DARKNET | lists("", "/content/darknet/data/obj/{}.JPG") | {"__MACOSX/obj.names": "x"}, ""),
}


@pytest.mark.parametrize("how", LAYOUTS)
def test_images_and_splits_are_found(tmp_path, monkeypatch, how):
    files, path = LAYOUTS[how]
    monkeypatch.chdir(write_files(tmp_path, files))
    collection = YoloFolder((tmp_path / path).relative_to(tmp_path))
    assert splits(collection) == {"train": "ab", "validation": "c", "test": "d"}
    assert list(things(collection).values()) == [[DOG]] * 4
    assert collection.notes == ["Images in the data's own splits: training 2, validation 1, test 1"]


def test_no_other_folder_is_taken_for_a_missing_split(tmp_path):
    files = {name: body for name, body in ROBOFLOW.items() if not name.startswith("test/")}
    collection = YoloFolder(write_files(tmp_path, files | {"images/z.jpg": None, "labels/z.txt": YOLO}))
    assert splits(collection) == {"train": "ab", "test": "c"}
    assert collection.notes[:2] == [
        "Skipped folders or lists of the test split that have no images: 1 (../test/images)",
        "Skipped images that are in none of the splits: 1 (images/z.jpg)",
    ]


NOTED = {
    "a background image": ({"b.jpg": None}, {"b.jpg": []}, "count as images without objects: 1 (b.jpg)"),
    "a plot": ({"runs/b.jpg": None}, {}, "Skipped images in folders without label files: 1 (runs/b.jpg)"),
    "no image": ({"b.txt": YOLO}, {}, "Skipped label files that belong to no imported image: 1 (b.txt)"),
    "only listed": ({"train.txt": "a.jpg\nz.jpg"}, {}, "Skipped images that are not in the folder: 1 (z.jpg)"),
    "labels named like a list": (
        {"test1.jpg": None, "test1.txt": YOLO * 2},
        {"test1.jpg": [DOG]},
        "Skipped duplicate annotations: 1",
    ),
    "a turned image": (
        {"a.jpg": jpeg(400, 200, exif=exif(6))},
        {"a.jpg": [("dog", [50, 100, 100, 200], False)]},
        "boxes are applied to the upright image: 1 (a.jpg)",
    ),
    "a large photograph": (
        {"a.jpg": jpeg(5000, 625), "a.txt": "1 0.9 0.5 0.8 0.5"},
        {"a.jpg": [("dog", [512, 32, 512, 64], False)]},
        "Scaled large images to 1,024 pixels: 1 (a.jpg)",
    ),
    "a code page": ({"classes.txt": "cat\nBär".encode("cp1252")}, {"a.jpg": [("Bär", *DOG[1:])]}, "are not UTF-8"),
}


@pytest.mark.parametrize("what", NOTED)
def test_what_is_left_out_or_changed_is_reported(tmp_path, what):
    files, expected, note = NOTED[what]
    collection = YoloFolder(write_files(tmp_path, ONE | files))
    assert things(collection) == {"a.jpg": [DOG]} | expected
    assert note in "\n".join(collection.notes)


def test_names_stay_text_and_numbers_stay_positions(tmp_path):
    collection = YoloFolder(write_files(tmp_path, ONE | {"data.yaml": "names: [1, no, 010]"}))
    assert (collection.labels, things(collection)["a.jpg"][0][0]) == (("1", "no", "010"), "no")


REFUSED = {
    "an unknown class": (
        {"a.txt": f"{YOLO}2 .5 .5 .5 .5"},
        r"a.txt, line 2: class 2 is not in classes.txt: .* 1 \(dog",
    ),
    "pixels": ({"a.txt": "1 200 100 20 10"}, "200 is not a fraction of the image"),
    "a prediction": ({"a.txt": "1 .5 .5 .5 .5 .9"}, r"followed by 5 numbers \(a fifth number is the confidence"),
    "a word": ({"a.txt": "1 .5 nan .5 .5"}, "'nan' is not a number"),
    "KITTI": ({"a.txt": "Car" + " 0.00" * 14}, "in KITTI format: convert"),
    "no objects": ({"a.txt": ""}, "the label files are empty"),
    "two lists of classes": ({"obj.names": "dog\ncat"}, "obj.names name different classes"),
    "two descriptions": ({"x.yaml": "names: [a]", "y.yaml": "names: [b]"}, "choose one with --yolo FILE"),
    "another count": ({"data.yaml": "nc: 3\nnames: [a, b]"}, "the number of classes is '3', but 2 are named"),
    "a number twice": ({"data.yaml": "names:\n 0: a\n 0: b"}, "line 2: the YAML is invalid .a key occurs twice"),
    "nested names": ({"data.yaml": "names: [[a]]"}, "entry 0 of names is invalid"),
    "no names": ({"data.yaml": ""}, "data.yaml has no names"),
    "broken YAML": ({"data.yaml": "names: [a, b\ntrain: x"}, "line 2: the YAML is invalid"),
    "deep YAML": ({"data.yaml": "names:\n" + "- " * 1500}, "the YAML is invalid"),
    "no training folder": ({"data.yaml": described("gone/{}")}, "train is 'gone/train', which does not exist"),
    "a missing file of names": ({"obj.data": "names = data/x.names"}, "names is 'data/x.names': expected an existing"),
}


@pytest.mark.parametrize("what", REFUSED)
def test_refused(tmp_path, what):
    with pytest.raises(DataFileInvalid, match=REFUSED[what][1]):
        YoloFolder(write_files(tmp_path, ONE | REFUSED[what][0]))


@pytest.mark.parametrize(
    ("missing", "sentence"), [("classes.txt", "has one name on each line"), ("a.txt", "has no image with a label file")]
)
def test_a_missing_part_is_named(tmp_path, missing, sentence):
    (write_files(tmp_path, ONE) / missing).unlink()
    with pytest.raises(DataFileInvalid, match=sentence):
        YoloFolder(tmp_path)
