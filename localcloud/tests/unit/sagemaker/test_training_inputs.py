"""The objects of a channel, and the names of their files."""

import json

import pytest

from localcloud.sagemaker.training.inputs import InputFailed, fetch_channels, name_below
from localcloud.sagemaker.training.plan import read_plan
from localcloud.tests.helpers.fakes.training_jobs import Objects
from localcloud.tests.helpers.training_requests import ASKED, channel


def fetch(tmp_path, content, url, kind="S3Prefix"):
    """Return the channel's files by name."""
    objects = Objects()
    objects.content = {f"s3://data/{key}": body for key, body in content.items()}
    (tmp_path / "input" / "data").mkdir(parents=True)
    plan = read_plan({**ASKED, **channel({"S3DataType": kind, "S3Uri": url})})
    fetch_channels(plan, tmp_path, objects, lambda: None)
    folder = tmp_path / "input" / "data" / "train"
    return {path.relative_to(folder).as_posix(): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


@pytest.mark.parametrize(
    ("prefix", "key", "name"),
    [
        ("", "a/b", "a/b"),
        ("a", "a/b/c", "b/c"),
        ("a/", "a/b/c", "b/c"),
        ("a/b", "a/b/c", "c"),
        ("a/b.csv", "a/b.csv", "b.csv"),
        ("a/b", "a/b1/c", "b1/c"),
    ],
)
def test_names_of_files(prefix, key, name):
    assert name_below(prefix, key) == name


def test_a_manifest(tmp_path):
    listed = [{"prefix": "s3://data/pictures/"}, "a/1.jpg", "2.jpg"]
    content = {
        "m.json": json.dumps(listed).encode(),
        "pictures/a/1.jpg": b"1",
        "pictures/2.jpg": b"2",
        "pictures/3": b"",
    }
    assert fetch(tmp_path, content, "s3://data/m.json", "ManifestFile") == {"a/1.jpg": b"1", "2.jpg": b"2"}


@pytest.mark.parametrize(
    ("content", "kind", "sentence"),
    [
        ({}, "ManifestFile", "Unable to download object s3://data/k .NoSuchKey"),
        ({"k": b"{}"}, "ManifestFile", "s3://data/k is not a manifest"),
        ({"k": b'["a"]'}, "ManifestFile", "s3://data/k is not a manifest"),
        ({"k": b'[{"prefix": "/tmp/"}, "a"]'}, "ManifestFile", "s3://data/k is not a manifest"),
        ({"k": b'[{"prefix": "s3://data/"}, 1]'}, "ManifestFile", "lists 1, which is not a name"),
        ({"k": b'[{"prefix": "s3://data/"}, "../../x"]'}, "ManifestFile", r"illegal char sub-sequence '\.\.'"),
        ({"k": b'[{"prefix": "s3://data/"}, "/x"]'}, "ManifestFile", "illegal char sub-sequence '//'"),
        ({"k/../../x": b""}, "S3Prefix", r"illegal char sub-sequence '\.\.'"),
        ({"k/a//x": b""}, "S3Prefix", "illegal char sub-sequence '//'"),
        ({"k/a": b"", "k/a/b": b""}, "S3Prefix", "Unable to write object s3://data/k/a/b"),
        ({}, "S3Prefix", "No S3 objects found"),
    ],
)
def test_what_no_program_is_given(tmp_path, content, kind, sentence):
    with pytest.raises(InputFailed, match=f"^Data download failed:.*{sentence}"):
        fetch(tmp_path, content, "s3://data/k", kind)
