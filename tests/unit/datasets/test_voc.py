"""Pascal VOC in the forms that users and tools write.

The result is the same, or a note or an error explains the difference.
"""

import pytest

from edgetrain.datasets.boxes.voc import VocFolder
from edgetrain.errors import DataFileInvalid
from tests.helpers.fakes.box_sets import CORNERS, DOG, splits, thing, voc, write_files
from tests.helpers.fakes.coco import jpeg, things
from tests.helpers.fakes.images import exif


def read(folder, xml, more=(), **settings):
    return VocFolder(write_files(folder, {"a.xml": xml, "a.jpg": None, **dict(more)}), **settings)


SAME = {
    "as it is": voc(),
    "a byte order mark and CRLF": "\ufeff" + voc().replace("\n", "\r\n"),
    "UTF-16 under another declaration": f'<?xml version="1.0" encoding="UTF-8"?>{voc()}'.encode("utf-16"),
    "a declared code page": f'<?xml version="1.0" encoding="GBK"?>{voc(filename="狗.jpg")}'.encode("gbk"),
    "an empty line first": f'\n<?xml version="1.0"?>{voc()}',
    "decimal commas and spaces": voc(thing(" dog\n", CORNERS.replace("0<", "0,0 <")), size=("400,0", "200.0")),
    "no size": voc(size=("", 0)),
    "an image that was scaled since": voc(
        thing(corners="<xmin>50</xmin><ymin>25</ymin><xmax>150</xmax><ymax>75</ymax>"), size=(200, 100)
    ),
    "capitals and a namespace": voc().replace("xmin", "XMin").replace("<annotation", '<annotation xmlns="urn:x"'),
    "a part": voc(thing(more=f"<part><name>head</name><bndbox>{CORNERS.replace('300', '120')}</bndbox></part>")),
    "not difficult": voc(thing(more="<difficult>Unspecified</difficult>")),
    "a stale name": voc(filename="C:\\old\\IMG_7.JPG"),
    "a broken URL": voc(filename="http://[a/b.jpg"),
    "a document type": f'<!DOCTYPE annotation SYSTEM "missing.dtd">{voc()}',
}


@pytest.mark.parametrize("how", SAME)
def test_the_same_box_is_read(tmp_path, how):
    collection = read(tmp_path, SAME[how])
    assert (things(collection), collection.notes) == ({"a.jpg": [DOG]}, [])


def layout(xml, image, words=("train", "val", "test")):
    stems = zip((words[0], *words), "abcd", strict=True)
    return {pattern.format(stem, word): body for word, stem in stems for pattern, body in ((xml, voc()), (image, None))}


LISTS = {"train": "a\r\nb\r\n\r\n", "val": "c", "test": "d\n", "trainval": "a\nb\nc\n", "dog_test": "a  1\nd -1\n"}
DEVKIT = layout("Annotations/{}.xml", "JPEGImages/{}.jpg") | {f"ImageSets/Main/{n}.txt": LISTS[n] for n in LISTS}
LAYOUTS = {
    "the challenge's": {
        f"VOCdevkit/VOC2012/{name}": body
        for name, body in (DEVKIT | {"SegmentationClass/a.png": None, "ImageSets/Segmentation/val.txt": "a"}).items()
    },
    "trainval without train": {name: body for name, body in DEVKIT.items() if name != "ImageSets/Main/train.txt"},
    "lists of paths": layout("annotations/{}.xml", "images/{}.JPEG")
    | {"train.txt": "images/a.JPEG annotations/a.xml\nC:\\me\\images\\B.jpeg", "valid.txt": "c.xml", "test.txt": "d"},
    "Roboflow": layout("{1}/{0}.xml", "{1}/{0}.jpg", ("train", "valid", "test")) | {"__MACOSX/train/a.xml": "x"},
    "splits above": layout("{1}/labels/{0}.XML", "{1}/images/{0}.png"),
    "splits below": layout("annotations/{1}/{0}.xml", "images/{1}2020/{0}.jpg"),
    "splits of the images only": layout("xmls/{0}.jpg.xml", "{1}_images/{0}.jpg"),
}


@pytest.mark.parametrize("how", LAYOUTS)
def test_images_and_splits_are_found(tmp_path, how):
    collection = VocFolder(write_files(tmp_path, LAYOUTS[how]))
    assert splits(collection) == {"train": "ab", "validation": "c", "test": "d"}
    assert collection.notes == ["Images in the data's own splits: training 2, validation 1, test 1"]


def test_images_of_the_same_name_are_distinguished_by_their_folders(tmp_path):
    files = {f"images/{camera}/1.jpg": None for camera in ("door", "gate")}
    files |= {f"annotations/{camera}/1.xml": voc(thing(camera)) for camera in ("door", "gate", "yard")}
    collection = VocFolder(write_files(tmp_path, files))
    assert [(one.client, collection.labels[one.boxes[0].label]) for one in collection] == [("door",) * 2, ("gate",) * 2]


def test_a_file_of_another_name_finds_its_image(tmp_path):
    files = {"labels/1.xml": voc(filename="D:\\me\\A.JPG"), "photos/a.jpg": None}
    assert things(VocFolder(write_files(tmp_path, files))) == {"a.jpg": [DOG]}


NOTED = {
    "a difficult object": (
        voc(thing(), thing("cat", more="<difficult>1</difficult>")),
        {},
        [DOG, ("cat", DOG[1], True)],
        "Difficult objects, which are ignored in training: 1 (a.jpg)",
    ),
    "no box": (voc(thing(), "<object><name>cat</name></object>"), {}, [DOG], "annotations without a box: 1 (a.xml)"),
    "no area": (
        voc(thing(), thing(corners=CORNERS.replace("300", "100"))),
        {},
        [DOG],
        "without area in their image: 1",
    ),
    "two spellings": (voc(thing(), thing("Dog")), {}, [DOG], "another spelling elsewhere: 1 (Dog is read as dog)"),
    "a code page": (voc(thing("Bär")).encode("cp1252"), {}, [("Bär", *DOG[1:])], "are not UTF-8"),
    "no XML file": (voc(), {"b.jpg": None}, [DOG], "Skipped images without an XML file: 1 (b.jpg)"),
    "an image that has its own file": (
        voc(),
        {"b.xml": voc(thing("cat"), filename="a.jpg")},
        [DOG],
        "whose image is missing or has another XML file: 1 (b.xml)",
    ),
    "another image's name": (voc(filename="b.jpg"), {"b.jpg": None}, [DOG], "<filename> is another image"),
    "a bitmap": (voc(), {"b.xml": voc(), "b.bmp": b"BM"}, [DOG], "cannot be read: 1 (b.bmp: the bytes are neither"),
    "other XML": (voc(), {"pom.xml": "<project/>"}, [DOG], "not in Pascal VOC format: 1 (pom.xml)"),
    "not listed": (voc(), {"b.xml": voc(), "b.jpg": None, "train.txt": "a"}, [DOG], "none of the splits: 1 (b.jpg)"),
    "only listed": (voc(), {"train.txt": 'a\n" "\nz'}, [DOG], "lists without an XML file: 1 (z)"),
}


@pytest.mark.parametrize("what", NOTED)
def test_what_is_left_out_or_changed_is_reported(tmp_path, what):
    xml, more, expected, note = NOTED[what]
    collection = read(tmp_path, xml, more)
    assert things(collection) == {"a.jpg": expected}
    assert note in "\n".join(collection.notes)


def test_classes_are_sorted_or_the_tasks(tmp_path):
    xml = voc(thing("собака"), thing("Zebra"), thing("ant")).encode("cp1251")
    assert read(tmp_path, xml, encoding="windows-1251").labels == ("ant", "Zebra", "собака")
    assert things(read(tmp_path, xml, classes=("cow", "zebra"))) == {"a.jpg": [("zebra", *DOG[1:])]}


def test_boxes_turn_with_the_image(tmp_path):
    collection = read(tmp_path, voc(), {"a.jpg": jpeg(400, 200, exif=exif(6))})
    assert things(collection) == {"a.jpg": [("dog", [50, 100, 100, 200], False)]}


REFUSED = {
    "an entity": ('<!DOCTYPE a [<!ENTITY x "dog">]>' + voc(thing("&x;")), "a.xml uses the entity 'x'"),
    "another file": ('<!DOCTYPE a [<!ENTITY x SYSTEM "a.jpg">]>' + voc(thing("&x;")), "a.xml uses the entity 'x'"),
    "an entity from elsewhere": ('<!DOCTYPE a SYSTEM "a.dtd">' + voc(thing("d&x;g")), "a.xml uses the entity 'x'"),
    "an early end": ("\n" + voc()[:-8], r"a.xml, line 6: the XML is invalid \(unclosed token\)"),
    "no encoding of files": (b'<?xml version="1.0" encoding="idna"?>\xe4', "the encoding 'idna' is unknown"),
    "nothing": ("", "a.xml, line 1: the XML is invalid"),
    "a word": (voc(thing(), thing(corners=CORNERS.replace("300", "true"))), "object 2: xmax is 'true': expected a num"),
    "a missing corner": (voc(thing(corners="<xmin>1</xmin>")), "object 1: ymin is ''"),
    "no name": (voc(thing("")), "object 1 has no name"),
    "difficult or not": (voc(thing(more="<difficult>2</difficult>")), "difficult is '2': expected 0 or 1"),
    "fractions": (voc(thing(corners=CORNERS.replace("0<", "0e-3<"))), "expected pixels, not fractions"),
    "sizes": (voc(thing(corners=CORNERS.replace("300", "30"))), "expected corners, not a width and a height"),
    "no objects": (voc(" "), "the XML files have no objects with a box"),
    "LabelMe": (voc("<object><name>a</name><polygon><pt/></polygon></object>"), "in LabelMe's XML format: convert"),
}


@pytest.mark.parametrize("what", REFUSED)
def test_refused(tmp_path, what):
    with pytest.raises(DataFileInvalid, match=REFUSED[what][1]):
        read(tmp_path, REFUSED[what][0])


@pytest.mark.parametrize(
    ("files", "sentence"),
    [
        ({"a.xml": voc(), "a.jpg": None, "a.png": None}, r"a.xml may be for \S+a.jpg or for \S+a.png"),
        ({"1.xml": voc(filename="a"), "2.xml": voc(filename="a"), "a.jpg": None}, r"2.xml are both for \S+a.jpg"),
        ({"train/a.xml": voc(), "test/a.jpg": None}, "contains none of the images of its 1 XML files"),
    ],
)
def test_an_image_is_not_guessed(tmp_path, files, sentence):
    with pytest.raises(DataFileInvalid, match=sentence):
        VocFolder(write_files(tmp_path, files))
