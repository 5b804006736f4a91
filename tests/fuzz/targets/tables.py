"""Tables, times and logs, by every entrance: files, requests, streams on devices, training data and samples."""

import io
import tempfile
import zipfile
import zlib
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from functools import cache
from pathlib import Path
from random import Random
from unittest.mock import patch

import numpy as np
import pyarrow as pa
import pyarrow.parquet as pq
from hypothesis import strategies as st

import edgetrain
from edgetrain.clients.device.inputs import Chunk, Instances
from edgetrain.clients.device.lines import Lines
from edgetrain.clients.shared.data import read_examples
from edgetrain.common import spool
from edgetrain.common.quiet import quiet
from edgetrain.common.text.option_words import as_flag
from edgetrain.contracts import SiteData
from edgetrain.datasets.holdout.train_test_split import StableHoldOut
from edgetrain.datasets.one_client import make_reader_task
from edgetrain.datasets.opening import FolderOptions, open_folder
from edgetrain.errors import DataFileInvalid, InputInvalid
from edgetrain.inputs.encoders import CSV
from edgetrain.inputs.examples import InputOrigin
from edgetrain.inputs.logs import encode as log_encode
from edgetrain.inputs.refusals import name_request_option
from edgetrain.inputs.tables import iso_times, text_rows
from edgetrain.models.inference.predictor import Predictor
from edgetrain.models.inference.reading import JSON, read_body, read_input_file
from tests.fuzz import made_tables
from tests.fuzz.damage import RANDOMS, damaged
from tests.fuzz.made_tables import DATE_AND_HOUR, MOVES, PUMPS, SENSORS, USAGE, Columns
from tests.fuzz.target import Target
from tests.helpers.large_requests import VERSIONS
from tests.helpers.project import ROOT
from tests.helpers.workbooks import write_open_document, write_workbook

#: Arrow's types, each with values at and beyond what Python's types hold.
ODD_PARQUET_COLUMNS = (
    (pa.timestamp("s"), (0, 1_700_000_000, 10**13, -(10**13))),
    (pa.timestamp("ns"), (1_700_000_000 * 10**9, 1, 2**63 - 1)),
    (pa.timestamp("us", "Europe/Berlin"), (datetime(2024, 3, 31, 1, tzinfo=UTC), 2**62)),
    (pa.timestamp("ms", "Nowhere/Land"), (0,)),
    (pa.date32(), (date(2024, 1, 1), 2**31 - 1)),
    (pa.time64("us"), (time(23, 59), 0)),
    (pa.duration("s"), (timedelta(hours=1), 2**62)),
    (pa.decimal128(38, 2), (Decimal("1.25"), Decimal("1e35"))),
    (pa.float64(), (1.5, float("inf"), float("nan"), 1e308)),
    (pa.float32(), (1.5, 3e38)),
    (pa.uint64(), (1, 2**64 - 1)),
    (pa.bool_(), (True, False)),
    (pa.binary(), (b"1.5", b"A", b"\xff\0")),
    (pa.list_(pa.int8()), ([], [1])),
    (pa.map_(pa.string(), pa.int8()), ([("a", 1)],)),
    (pa.null(), ()),
)
#: Changes to the XML of a workbook: cells far from the table, and values that do not fit their types.
ODD_XML = (
    (b"</sheetData>", b'<row r="1048576"><c r="XFD1048576"><v>1</v></c></row></sheetData>'),
    (b"</sheetData>", b'<row r="4000000000"><c r="A4000000000"><v>1</v></c></row></sheetData>'),
    (b"<sheetData>", b'<dimension ref="Z9:A1"/><sheetData>'),
    (b"<c>", b'<c t="s">'),
    (b"<c>", b'<c t="d">'),
    (b"<c>", b'<c r="A0">'),
    (b"</row>", b""),
    (b"<table:table-row>", b'<table:table-row table:number-rows-repeated="3000">'),
    (b"<table:table-cell ", b'<table:table-cell table:number-columns-repeated="300" '),
    (b'office:value-type="float" office:value=', b'office:value-type="date" office:date-value='),
)


@cache
def load(task: str) -> Predictor:
    with quiet():
        return Predictor(VERSIONS / task)


def choose_task(body: bytes) -> Predictor:
    """Return the version whose columns an input seems to have."""
    head = body[:2_000].replace(b"\0", b"")
    if b"kwh" in head:
        return load("usage")
    if b"gx" in head:
        return load("moves")
    return load("pumps")


@contextmanager
def saved(body: bytes, name: str = "rows.csv") -> Iterator[Path]:
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, name).write_bytes(body)
        yield Path(folder, name)


@contextmanager
def small_buffers(body: bytes) -> Iterator[None]:
    """For half of all inputs, shrink the buffers that only megabytes would fill."""
    random = Random(zlib.crc32(body))
    if random.random() < 0.5:
        yield
        return
    with (
        patch.object(text_rows, "PIECE_CHARACTERS", max(len(body) // random.choice((2, 3, 9)), 1)),
        patch.object(text_rows, "MIN_ARROW_CHARACTERS", 0),
        patch.object(text_rows, "MIN_BLOCK_LINES", random.choice((1, text_rows.MIN_BLOCK_LINES))),
        patch.object(spool, "MEMORY_BYTES", random.choice((0, spool.MEMORY_BYTES))),
        patch.object(log_encode, "WHOLE_FILE_BYTES", 0),
    ):
        yield


def encode_table(path: Path) -> tuple[bytes, list[int]] | str:
    """Return the examples of a table with their lines, or the message that refuses it."""
    predictor = load("pumps")
    try:
        inputs = read_input_file(predictor.interface, predictor.form, path)
        (examples,) = predictor.encoder.encode(inputs, as_flag)
    except InputInvalid as error:
        return str(error)
    # Adding 0 turns -0.0 into 0.0.
    return (examples.x + 0).tobytes(), examples.table.lines.tolist()


def compare_fast_and_careful(body: bytes) -> None:
    """NumPy's paths give the examples of Python's, or the same message with the same line."""
    with saved(body) as path:
        with small_buffers(body):
            fast = encode_table(path)
        with patch.object(text_rows, "MIN_BLOCK_LINES", 10**9), patch.object(iso_times, "MIN_CELLS", 10**9):
            careful = encode_table(path)
    assert fast == careful, f"fast: {str(fast)[:300]}\ncareful: {str(careful)[:300]}"
    if isinstance(fast, str):
        raise InputInvalid(fast)


def predict_file(body: bytes) -> None:
    predictor = choose_task(body)
    with saved(body) as path, small_buffers(body):
        inputs = read_input_file(predictor.interface, predictor.form, path, is_streamed=True)
        for examples in predictor.encoder.encode(inputs, name_request_option):
            assert np.isfinite(predictor.answer_examples(examples).values).all()


def answer_request(body: bytes) -> None:
    predictor = choose_task(body)
    media_type = JSON if body.startswith(b"{") else CSV
    answers = predictor.predict(read_body(predictor, body, media_type), count=True)
    assert np.isfinite(answers.values).all()


def follow_stream(body: bytes) -> None:
    """A device names bad lines, and reads on, so not even one of our errors may end its stream."""
    predictor = choose_task(body)
    random = Random(zlib.crc32(body))
    lines = Lines(InputOrigin("the stream"))
    # Each bad line has its own message, which takes a millisecond.
    body = b"".join(body.splitlines(keepends=True)[:2_000])
    stream = io.BytesIO(body)
    size = max(random.choice((3, 100, 4_096, 65_536)), len(body) // 15)
    has_ended = False
    while not has_ended:
        piece = stream.read(random.randint(1, size))
        has_ended = not piece
        try:
            chunks = [one for one in lines.read(predictor, piece, is_last=has_ended) if isinstance(one, Chunk)]
        except (DataFileInvalid, InputInvalid) as error:
            raise AssertionError("a bad line has ended the stream") from error
        for part in (part for chunk in chunks for part in chunk.parts if isinstance(part, Instances)):
            with suppress(InputInvalid):
                predictor.predict(part.inputs, count=True)


def read_for_training(body: bytes) -> None:
    spec = choose_task(body).spec
    with saved(body) as path, small_buffers(body):
        examples = read_examples(path.parent, spec, "owner", SiteData())
    assert np.isfinite(examples.x).all()


def import_with_other_clients(body: bytes) -> None:
    """An import also holds out a test set, and compares the clients' columns."""
    spec = choose_task(body).spec
    with saved(body) as path, small_buffers(body):
        for client in range(3):
            path.with_stem(f"other{client}").write_bytes(make_valid_csv(spec.task, client))
        source = open_folder(path.parent, FolderOptions(hold_out=StableHoldOut(0.2))).source(make_reader_task(spec))
        assert all(np.isfinite(part.x).all() for part in source)
        assert all(isinstance(note, str) for note in source.notes)


@cache
def make_valid_csv(task: str, client: int) -> bytes:
    random = Random(client)
    rows = {
        "pumps": (
            f"{random.gauss(70, 5):.2f},{'AB'[at % 2]},{at % 9},2024-01-{at % 28 + 1:02},fine" for at in range(60)
        ),
        "moves": (f"{at / 20},{random.random():.3f},{random.random():.3f},{at % 7},walk" for at in range(200)),
        "usage": (f"{datetime(2024, 1, 1) + timedelta(hours=at)},{random.random():.3f}" for at in range(200)),
    }[task]
    names = {"pumps": PUMPS, "moves": MOVES, "usage": USAGE}[task]
    return "\n".join([",".join(names), *rows]).encode()


def generate_task(body: bytes) -> None:
    options = {
        "pumps": {"label_column": "label"},
        "moves": {"label_column": "label", "window": "1s"},
        "usage": {"label_column": "kwh", "ahead": "1h"},
    }[choose_task(body).interface.task]
    with saved(body) as path, small_buffers(body):
        file = edgetrain.new_task("fuzzed", sample=path, out=path.with_name("fuzzed.py"), progress=False, **options)
        compile(file.read_bytes(), "fuzzed.py", "exec")


def predict_and_generate(body: bytes) -> None:
    with suppress(InputInvalid):
        predict_file(body)
    generate_task(body)


def make_request(random: Random, columns: Columns) -> bytes:
    return f'{{"instances": [{", ".join(made_tables.make_objects(random, columns))}]}}'.encode()


def make_json_lines(random: Random, columns: Columns) -> bytes:
    return "\n".join(made_tables.make_objects(random, columns)[:600]).encode()


def make_workbook(random: Random, columns: Columns) -> bytes:
    rows = [[_convert_for_workbook(cell) for cell in cells] for cells in made_tables.make_rows(random, columns)]
    written = io.BytesIO()
    if random.random() < 0.5:
        write_workbook(written, first=rows)
    else:
        write_open_document(written, rows)
    if random.random() < 0.5:
        return written.getvalue()
    # Damage to the archive's bytes would only fail its checksum.
    changed = io.BytesIO()
    with zipfile.ZipFile(written) as book, zipfile.ZipFile(changed, "w") as copy:
        for name in book.namelist():
            old, new = random.choice(ODD_XML)
            copy.writestr(name, book.read(name).replace(old, new, 1))
    return changed.getvalue()


def read_old_workbook(_random: Random, _columns: Columns) -> bytes:
    return (ROOT / "tests/unit/inputs/tables/porch.xls").read_bytes()


def _convert_for_workbook(cell: str) -> float | str:
    try:
        return float(cell)
    except ValueError:
        return cell.encode(errors="replace").decode()


def make_parquet(random: Random, columns: Columns) -> bytes:
    names, *rows = (
        [cell.encode(errors="replace") for cell in cells] for cells in made_tables.make_rows(random, columns)
    )
    arrays = [pa.array([cells[at] for cells in rows], pa.string()) for at in range(len(names))]
    for _ in range(random.choice((0, 1, 1, 2))):
        kind, values = random.choice(ODD_PARQUET_COLUMNS)
        chosen = pa.array([*values, None], kind)
        places = random.choices(range(len(chosen)), [30] + [1] * len(values), k=len(rows))
        arrays[random.randrange(len(arrays))] = chosen.take(pa.array(places, pa.int32()))
    table = pa.Table.from_arrays(arrays, [name.decode() for name in names])
    pq.write_table(table, written := io.BytesIO(), compression=random.choice(("none", "snappy")))
    return written.getvalue()


def files(makers: tuple[Callable[[Random, Columns], bytes], ...], *tables: Columns) -> st.SearchStrategy[bytes]:
    """Return whole and damaged inputs that one of the makers has written for one of these tables."""
    whole = RANDOMS.map(lambda random: random.choice(makers)(random, random.choice(tables)))
    return st.one_of(whole, damaged(whole))


TEXT = (made_tables.make_csv,)
TARGETS = [
    Target("table", files(TEXT, PUMPS), compare_fast_and_careful, 60),
    Target("table-or-log-in-pieces", files(TEXT, PUMPS, MOVES, USAGE), predict_file, 60),
    Target("request-with-rows", files((*TEXT, make_request), PUMPS, MOVES, USAGE), answer_request, 80),
    Target("stream-of-rows", files((*TEXT, make_json_lines), PUMPS, MOVES, USAGE), follow_stream, 30),
    Target("training-rows", files(TEXT, PUMPS, MOVES, USAGE), read_for_training, 50),
    Target("imported-rows", files(TEXT, PUMPS, MOVES, USAGE), import_with_other_clients, 30),
    Target("sample", files(TEXT, PUMPS, MOVES, USAGE, DATE_AND_HOUR, SENSORS), generate_task, 50),
    Target(
        "workbook-or-parquet",
        files((make_workbook, read_old_workbook, make_parquet, make_parquet), PUMPS, MOVES),
        predict_and_generate,
        40,
    ),
]
