"""A compressed table is read like its content, is unpacked once, and is never read in part."""

import bz2
import gzip
import io
import lzma
import tarfile
import zipfile
from compression import zstd

import pandas as pd
import pytest

from edgetrain import limits
from edgetrain.common import spool
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.tables import file_bytes, text_rows
from edgetrain.inputs.tables.parsed_files import keep_parsed_files
from edgetrain.inputs.tables.pieces import read_pieces
from edgetrain.inputs.tables.reading import Reading, read_table

FRAME = pd.DataFrame({"heat": [at * 1.5 for at in range(3_000)], "state": ["heiß", "kalt", "lau"] * 1_000})
TEXT = FRAME.to_csv(index=False).encode()
READING = Reading(names=("state",))
COMPRESS = {"gz": gzip.compress, "bz2": bz2.compress, "xz": lzma.compress, "zst": zstd.compress}


def zip_files(**files):
    with zipfile.ZipFile(body := io.BytesIO(), "w", zipfile.ZIP_DEFLATED) as archive:
        for name, content in files.items():
            archive.writestr(name, content)
    return body.getvalue()


EVERY = {**COMPRESS, "zip": lambda text: zip_files(**{"in/a.csv": text, "__MACOSX/in/._a.csv": b"\0"})}


def read(tmp_path, body, name="a.csv.gz"):
    (tmp_path / name).write_bytes(body)
    table = read_table(tmp_path / name, READING)
    return {"heat": table.numbers(0).values.tolist(), "state": table.columns[1].tolist()}


@pytest.fixture
def unpacked(monkeypatch):
    """The names of the files that are unpacked, each time."""
    names = []
    content = file_bytes.Content
    monkeypatch.setattr(file_bytes, "Content", lambda path, *rest: names.append(path.name) or content(path, *rest))
    return names


@pytest.mark.parametrize("ending", EVERY)
@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
def test_the_content_is_read(tmp_path, ending, encoding):
    assert read(tmp_path, EVERY[ending](TEXT.decode().encode(encoding)), f"a.{ending}") == FRAME.to_dict("list")


@pytest.mark.parametrize("compress", COMPRESS.values())
def test_joined_streams_are_one_text_also_on_the_disk(tmp_path, monkeypatch, compress):
    monkeypatch.setattr(spool, "MEMORY_BYTES", 0)
    monkeypatch.setattr(file_bytes, "STORED_PARTS", 1)
    assert read(tmp_path, compress(TEXT[:1_001]) + compress(TEXT[1_001:])) == FRAME.to_dict("list")


@pytest.mark.parametrize("ending", EVERY)
def test_a_file_that_is_cut_off_is_refused_before_its_first_row(tmp_path, monkeypatch, ending):
    monkeypatch.setattr(text_rows, "PIECE_CHARACTERS", 100)
    (path := tmp_path / f"a.csv.{ending}").write_bytes(EVERY[ending](TEXT)[:-5])
    with pytest.raises(DataFileInvalid, match=rf"a\.csv\.{ending} is (cut off|damaged .*): copy it again"):
        next(read_pieces(path, READING))


@pytest.mark.parametrize("compress", COMPRESS.values())
def test_a_damaged_later_stream_is_refused(tmp_path, compress):
    with pytest.raises(DataFileInvalid, match="is damaged"):
        read(tmp_path, compress(TEXT) + b"?" + compress(b"1,lau\n")[1:])


def test_archives_of_several_files_are_refused(tmp_path):
    with pytest.raises(DataFileInvalid, match="has 2 files: expected one table"):
        read(tmp_path, zip_files(a=TEXT, b=TEXT), "a.zip")
    (tmp_path / "a.csv").write_bytes(TEXT)
    with tarfile.open(fileobj=(body := io.BytesIO()), mode="w:gz") as archive:
        archive.add(tmp_path / "a.csv")
    with pytest.raises(DataFileInvalid, match="is a tar archive"):
        read(tmp_path, body.getvalue())


def test_an_endless_line_is_refused_before_the_rest_is_unpacked(tmp_path):
    with pytest.raises(DataFileInvalid, match="line 1 is too long"):
        read(tmp_path, gzip.compress(b"a" * limits.MAX_LINE_CHARACTERS) * 2 + b"damage that is not reached")


def test_a_file_is_unpacked_once_and_not_kept(tmp_path, unpacked):
    read(tmp_path, gzip.compress(TEXT))
    assert unpacked == ["a.csv.gz"]
    with keep_parsed_files():
        read_table(tmp_path / "a.csv.gz", READING)
        [*read_pieces(tmp_path / "a.csv.gz", Reading(header=False))]
    assert unpacked == ["a.csv.gz"] * 2


def test_progress_counts_the_unpacked_bytes(tmp_path, monkeypatch):
    shown = []
    monkeypatch.setattr(text_rows, "track", lambda _, items, total, *__: shown.append(total) or items)
    read(tmp_path, gzip.compress(TEXT))
    assert shown == [len(TEXT)]
