"""A new task finds the class of each file in its folders, its name or a table, and asks if there are two readings."""

from dataclasses import replace

import pytest

from edgetrain.datasets.class_layout import ClassFiles, find_layout
from edgetrain.datasets.labels.base import LabelOptions
from edgetrain.errors import UsageError
from tests.helpers.fakes.box_sets import write_files

CLIPS = ClassFiles(noun="clips", example="clip.wav", endings=(".wav",))
LOGS = replace(CLIPS, are_logs=True)


def sort(folder, names, table=None, wanted=CLIPS, **options):
    write_files(folder, {f"{name}.wav": "x" for name in names.split()})
    if table is not None:
        write_files(folder, {"meta/list.csv": table.replace(" ", "\n")})
    return find_layout(folder, wanted, None, options=LabelOptions(**options))


def show(layout):
    return " ".join(f"{one.client}:{one.label}" if layout.has_owners else one.label for one in layout.files)


@pytest.mark.parametrize(
    ("names", "labels_from", "expected"),
    [
        ("cat.1 cat.2 dog.1", None, "cat cat dog"),
        ("cat/cat.1 cat/cat.2 dog/dog.1", None, "cat cat dog"),
        ("cat/a_jpg.rf.1 cat/a_jpg.rf.2 dog/b_jpg.rf.3", None, "cat cat dog"),
        ("anna/no anna/yes ben/no", "names", "anna:no anna:yes ben:no"),
        ("all/0_anna_1 all/7_ben_2_b readme", "{class}_{client}_*", "anna:0 ben:7"),
        ("a/Walking_up b/walk_up/1 c/RUN2", "*{walk,walk_up,run}*", "walk walk_up run"),
        ("get-up/2011-03-f1 sit/2012-m1", "{class}/*-{client}", "f1:get-up m1:sit"),
        ("anna_get_up ben_sit", "{client}_{class}", "anna:get_up ben:sit"),
        ("no/anna/1 yes/ben/1", "{class}/{client}/*.wav", "anna:no ben:yes"),
    ],
)
def test_classes_and_clients_are_read_from_paths(tmp_path, names, labels_from, expected):
    assert show(sort(tmp_path, names, labels_from=labels_from)) == expected


@pytest.mark.parametrize(
    ("names", "table", "options", "expected"),
    [
        ("a b c", "filename,fold,target,category a.wav,1,0,dog b.wav,1,5,cat c.wav,2,5,cat", {}, "dog cat cat"),
        ("1 2", "id,breed 2,pug 1,collie", {}, "collie pug"),
        ("a b", "a.wav,dog b.wav,cat", {}, "dog cat"),
        (
            "x/a y/a",
            r"path;label;client C:\data\x\A.WAV;dog;anna ./y/a.wav;cat;ben",
            {"label_column": "label"},
            "anna:dog ben:cat",
        ),
        (
            "a b",
            "file,who,word a,anna,no b,ben,yes",
            {"label_column": "word", "client_column": "who"},
            "anna:no ben:yes",
        ),
        ("cat/a dog/b", "file,label a.wav,0 b.wav,1", {}, "cat dog"),
    ],
)
def test_classes_and_clients_are_read_from_a_table(tmp_path, names, table, options, expected):
    assert show(sort(tmp_path, names, table, **options)) == expected


def test_a_table_gives_splits_and_what_it_does_not_match_is_named(tmp_path):
    layout = sort(tmp_path, "a b c d", "file,label,part a,dog,train b,cat,train c,cat,test gone,dog,test")
    assert [str(one.split) for one in layout.files] == ["training", "training", "test"]
    assert layout.remarks.sentences() == [
        "Skipped clips that have no class in meta/list.csv: 1 (d.wav)",
        "Skipped rows of list.csv whose file is not there, or not the only one of its name: 1 (gone)",
    ]


@pytest.mark.parametrize(
    ("names", "table", "options", "message"),
    [
        ("fold1/a fold1/b fold2/c", "file,class a,dog b,cat c,dog", {}, "from folders or --labels-from meta/list.csv"),
        ("anna/no.1 anna/yes.1 ben/no.1 ben/yes.1", None, {}, "from folders or --labels-from names"),
        ("anna/sit anna/run ben/sit ben/run", None, {"wanted": LOGS}, "from folders or --labels-from names"),
        ("anna_sit ben_sit ben_run", None, {"wanted": LOGS}, "does not show the classes"),
        ("sit1/raw sit2/raw run1/raw", None, {"wanted": LOGS}, "does not show the classes"),
        ("pump1/a1 pump2/a2", None, {"wanted": LOGS}, "does not show the classes"),
        ("a b", "file,who,word a,anna,no b,ben,yes", {}, "--label-column with one of who, word"),
        ("a b", "file,label a,dog a,cat b,cat", {}, "line 3: a.wav is both dog and cat"),
        ("a b", None, {"label_column": "word"}, "has no table that lists its files"),
        ("a b", None, {"labels_from": "folder"}, "there is no table folder"),
        ("a b", None, {"labels_from": "{label}_*"}, "expected a pattern with {class}"),
        ("a b", None, {"labels_from": "{class}_*"}, "only clips that do not match .* such as a.wav"),
        ("a b", None, {"labels_from": "names", "client_column": "who"}, "--client-column cannot be combined"),
        ("sit_run", None, {"labels_from": "*{sit,run}*"}, "has the classes sit, run"),
    ],
)
def test_unclear_labels_are_refused_with_the_option_that_decides(tmp_path, names, table, options, message):
    with pytest.raises(UsageError, match=message):
        sort(tmp_path, names, table, **options)
