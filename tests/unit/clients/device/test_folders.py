"""A device accounts for every file and line of a watched folder, and decodes images as `predict` does."""

import gzip
import io
import os

import numpy as np
import pytest
from PIL import Image

import edgetrain
from edgetrain import limits
from edgetrain.clients.device.answered import Answered
from edgetrain.clients.device.cameras import PipedCamera
from edgetrain.clients.device.folders import GROWING_SECONDS, QUIET_SECONDS, Files
from edgetrain.clients.device.sources import StandardInput
from edgetrain.models.inference.predictor import Predictor
from edgetrain.models.inference.reading import read_body
from tests.helpers.entrances import ask_device
from tests.helpers.fakes.predictors import spec_for, use_matrices, write_pumps, write_version

HEADER = "Heat,Line,Age\n"


@pytest.fixture
def pumps(monkeypatch, tmp_path):
    use_matrices(monkeypatch)
    return Predictor(write_pumps(tmp_path / "model"))


@pytest.fixture
def folder(tmp_path):
    (tmp_path / "in").mkdir()
    return tmp_path / "in"


class Watching:
    """A watched folder with a clock."""

    def __init__(self, predictor, folder):
        self.now = 0.0
        self.predictor = predictor
        self.source = Files(folder, clock=lambda: self.now)

    def look(self, seconds=0.0):
        self.now += seconds
        lines, messages = ask_device(self.predictor, self.source, is_last=False)
        return [(line["line"], line["values"]["age"]) for line in lines], messages


def append(file, text):
    with file.open("a", newline="") as opened:
        opened.write(text)


@pytest.mark.parametrize(
    "text",
    [
        'Note,Heat,Line,Age\n"two\nlines",1,A,5\nx,2,B,6\n',
        "Heat,Line,Age\n1,A,5,\n2,B,6,\n",
        '"Heat","Line","Age"\n"1",1,"A",5\n"2",2,"B",6\n',
        "# Heat,Line,Age\n1,A,5\n2,B,6\n",
        "sep=;\r\nHeat;Line;Age\r\n1,025;A;5\r\n2;B;6\r\n",
        "Heat Line Age\n1 A 5\n2 B 6\n",
    ],
)
@pytest.mark.parametrize("step", [3, 1_000])
def test_a_growing_file_is_read_as_predict_reads_it(pumps, folder, tmp_path, text, step):
    watching = Watching(pumps, folder)
    answered = []
    for at in range(0, len(text), step):
        append(folder / "a.csv", text[at : at + step])
        rows, messages = watching.look()
        assert all(message.startswith(("Skipped the column", "Skipped lines above")) for message in messages)
        answered += rows
    lines = edgetrain.predict(tmp_path / "model", folder / "a.csv").lines.tolist()
    assert answered == [*zip(lines, [5, 6], strict=True)]


def test_a_stray_quote_costs_only_its_own_row(pumps, folder):
    (folder / "a.csv").write_text(HEADER + '1,"A,5\n2,B,6\n')
    assert Watching(pumps, folder).look() == ([(3, 6)], ["a.csv, line 2 has a quote that is not closed"])


@pytest.mark.parametrize(("separator", "lines"), [(",", [3, 4]), ("\t", [2, 3, 4])])
def test_two_stray_quotes_hide_no_rows_between_them(pumps, folder, separator, lines):
    (folder / "a.csv").write_text('Heat,Line,Age,Note\n1,A,5,"a\n2,B,6,b\n3,B,7,c "d"\n'.replace(",", separator))
    rows, messages = Watching(pumps, folder).look()
    assert [line for line, _ in rows] == lines
    assert any("line 2 has a quote that is not closed" in message for message in messages) == (2 not in lines)


@pytest.mark.parametrize(
    ("name", "text"), [("a.csv", HEADER + "1,A,5"), ("a.jsonl", '\n{"Heat": 1, "Line": "A", "Age": 5}')]
)
def test_the_last_line_of_a_file_that_came_whole_is_answered_once(pumps, folder, name, text):
    watching = Watching(pumps, folder)
    (folder / name).write_text(text)
    assert watching.look() == ([], [])
    rows, (message,) = watching.look(QUIET_SECONDS)
    assert (rows, message.startswith(f"{name}, line 2 has no line end")) == ([(2, 5)], True)
    append(folder / name, "\n")
    assert watching.look() == watching.look(QUIET_SECONDS) == ([], [])


def test_a_writer_that_pauses_within_a_number(pumps, folder):
    watching = Watching(pumps, folder)
    file = folder / "a.csv"
    file.write_text(HEADER + "1,A,5")
    watching.look()
    assert watching.look(QUIET_SECONDS)[0] == [(2, 5)]
    append(file, "1\n2,A,6")
    assert watching.look() == ([(2, 51)], ["a.csv, line 2 has grown since it was answered, and is answered again"])
    assert watching.look(QUIET_SECONDS) == (
        [],
        ["a.csv, line 3 is not complete: it is answered when it gets its line end"],
    )
    assert watching.look(QUIET_SECONDS) == ([], [])
    append(file, "2\n")
    assert watching.look() == ([(3, 62)], [])


def test_a_start_that_resumes_answers_a_last_line_once(pumps, folder, tmp_path):
    def start():
        lines, messages = ask_device(pumps, Files(folder, answered=Answered(tmp_path, folder, lambda _: None)))
        return [line["line"] for line in lines], len(messages)

    (file := folder / "a.csv").write_text(HEADER + "1,A,5\n2,A,6")
    assert start() == ([2], 1), "it says that the last line waits"
    os.utime(file, (1, 1))
    assert start() == ([3], 1)
    assert start() == ([], 0)
    append(file, "\n3,A,7\n")
    assert start() == ([4], 0)


def test_subfolders_are_read_and_other_files_are_named(pumps, folder):
    for name in (
        "05/a.csv",
        "06/a.csv",
        "own/a.csv",
        ".hidden/a.csv",
        "05/b.csv.part",
        "05/b.pdf",
        "06/c.pdf",
        "d.mp4",
    ):
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_text(HEADER + "1,A,5\n")
    source = Files(folder, excluded=[folder / "own"])
    lines, (video, other) = ask_device(pumps, source)
    assert [line["file"] for line in lines] == ["05/a.csv", "06/a.csv"]
    assert (video.split(",")[0], other) == (
        "d.mp4 is a video file",
        "05/b.pdf is skipped, like all files that end in .pdf",
    )
    assert ask_device(pumps, source) == ([], [])


@pytest.mark.parametrize("kind", ["deep.png", "plain.png", "large.jpg", "stray.jpg", "deep.tif"])
def test_every_entrance_decodes_an_image_alike(monkeypatch, folder, tmp_path, kind):
    use_matrices(monkeypatch)
    draws = np.random.default_rng(0)
    version = write_version(
        tmp_path / "model", spec_for((4, 4, 1), ("sum",), "regression", x_range=[0, 255]), draws.random((16, 1))
    )
    pixels = (
        draws.integers(500, 700, (64, 80), np.uint16)
        if "deep" in kind
        else draws.integers(0, 255, (64, 80, 3), np.uint8)
    )
    Image.fromarray(pixels).save(file := folder / kind)
    if kind == "stray.jpg":
        file.write_bytes(file.read_bytes().replace(b"\xff\xdb", b"\0\xff\xdb", 1))
    predictor = Predictor(version)
    body = file.read_bytes()
    wanted = edgetrain.predict(version, file).values.item()
    sources = [Files(folder)]
    found = [edgetrain.predict(version, body).values.item()]
    if not kind.endswith(".tif"):
        sources += [StandardInput(io.BytesIO(body)), PipedCamera(io.BytesIO(body), None)]
        found.append(predictor.predict(read_body(predictor, body, "image/png")).values.item())
    for source in sources:
        (line,), _ = ask_device(predictor, source)
        source.close()
        found.append(line["values"]["sum"])
    assert found == pytest.approx([wanted] * len(found), rel=1e-6)


def test_files_at_rest_leave_the_memory_and_continue_if_they_grow(pumps, folder, monkeypatch):
    monkeypatch.setattr(limits, "MAX_FOLLOWED_FILES", 1)
    watching = Watching(pumps, folder)
    for name, row in {"a": "1,A,1\n", "b": "1,A,2\n", "c": "1,A,3"}.items():
        append(folder / f"{name}.csv", HEADER + row)
    assert watching.look() == ([(2, 1), (2, 2)], [])
    assert watching.look(QUIET_SECONDS)[0] == [(2, 3)]
    assert len(watching.source._growing) == 1
    for name, row in {"a": "1,A,4\n", "b": "1,A,5\n", "c": "\n1,A,6\n"}.items():
        append(folder / f"{name}.csv", row)
    assert watching.look() == ([(3, 4), (3, 5), (3, 6)], [])
    assert len(watching.source._growing) == 3, "files that grow are not read again and again"
    assert watching.look(GROWING_SECONDS) == ([], [])
    assert len(watching.source._growing) == 1


def test_a_binary_file_is_named_once_and_is_no_refusal(pumps, folder):
    noise = np.random.default_rng(0).bytes(20_000)
    watching = Watching(pumps, folder)
    (folder / "a.csv").write_bytes(noise)
    assert [type(one).__name__ for one in Files(folder).read(pumps)] == ["Notice"]
    assert watching.look() == ([], ["a.csv is skipped, because it is a binary file"])
    (folder / "a.csv").write_bytes(noise * 2)
    (folder / "b.csv").write_text(HEADER + "1,A,5\n")
    assert watching.look() == ([(2, 5)], [])
    assert ask_device(pumps, Files(folder / "a.csv")) == ([], ["a.csv is a binary file: expected text"])


@pytest.mark.parametrize(
    ("name", "text", "line"),
    [
        ("a.csv.gz", HEADER + "1,A,5\n", 2),
        ("a.jsonl.gz", '{"Heat": 1, "Line": "A", "Age": 5}\n', 1),
        ("20240301_101500.gz", '{"Heat": 1, "Line": "A", "Age": 5}\n', 1),
    ],
)
def test_a_compressed_file_is_answered_once_it_is_complete(pumps, folder, name, text, line):
    watching = Watching(pumps, folder)
    body = gzip.compress(text.encode())
    (folder / name).write_bytes(body[:-4])
    rows, (message,) = watching.look()
    assert (rows, f"{name} is cut off" in message) == ([], True)
    (folder / name).write_bytes(body)
    assert watching.look() == ([(line, 5)], [])
    (folder / name).write_bytes(body + gzip.compress(text.splitlines(keepends=True)[-1].replace("5", "6").encode()))
    assert watching.look() == ([(line + 1, 6)], [])
