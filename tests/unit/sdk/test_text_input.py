"""A trainer with `text_input` gets tokens, and its `model.onnx` answers sentences."""

import json
import sys
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pandas as pd
import pytest

import edgetrain
from edgetrain.cloud.registry import find_model
from edgetrain.errors import InputInvalid, ModelNotFound, TaskInvalid
from edgetrain.exporting.exports import open_exporter
from edgetrain.models.inference.self_test import load_tested
from edgetrain.models.runtime.token_inputs import Tokens, read_pad_id
from edgetrain.operating.versions.attaching import attach_onnx
from edgetrain.server.state.central.served_model import ServedModel, find_description
from edgetrain.server.state.fleet.rollouts import Rollouts
from tests.helpers.fakes.trainers import session_of
from tests.helpers.fakes.workers import without_workers
from tests.helpers.sentences import IDS, TOKENIZER
from tests.helpers.without_edgetrain import check_descriptions

__all__ = ["without_workers"]  # a fixture

#: As in RoBERTa, it is not 0.
PAD_ID = 1
DECLARED = 'text_input = {"tokenizer": "tokenizer.json", "length": 6, "column": "message"}\n'
#: A text's logits are the sums of its tokens' rows. Padding would count for the first class.
MODEL = """import numpy as np
from tests.helpers.fakes.trainers import write_token_graph
from tests.helpers.sentences import IDS
labels = ["billing", "fault"]
def initial_weights():
    rows = np.zeros((len(IDS), 2))
    rows[[IDS["[UNK]"], IDS["refund"], IDS["broken"]]] = [[3, 0], [1, 0], [0, 2]]
    return {"rows": rows}
def export(weights, folder):
    write_token_graph(folder, weights["rows"])
"""
IMPORTS = f"""{MODEL}{DECLARED}def train(weights, x, y):
    assert x.input_ids.dtype == np.int64 and x.input_ids.min() >= 0 and len(x) == len(y)
    return weights
def predict(weights, x):
    return (weights["rows"][x.input_ids] * x.attention_mask[..., None]).sum(1)
"""
READS = f"""{MODEL}def encode(text):
    return [IDS[word] for word in text.split()[:4]]
def read(folder):
    rows = [line.split(",") for line in (folder / "rows.csv").read_text().splitlines()[1:]]
    return [(text, labels.index(label)) for text, label in rows]
def train(weights, data):
    return weights
def predict(weights, data):
    yield np.array([weights["rows"][encode(text)].sum(0) for text, _ in data]), [label for _, label in data]
"""
READS_IDS = READS.replace("(text, labels", "(encode(text), labels").replace("[encode(text)]", "[text]")
#: The last text loses its last word, and the one before is empty.
NEW = [{"message": text} for text in ("Refund", "my router is BROKEN", None, "help help help refund broken")]
LOGITS = np.array([[1, 0], [0, 2], [0, 0], [1, 0]])
PROBABILITIES = np.exp(LOGITS) / np.exp(LOGITS).sum(1, keepdims=True)


def write(folder: Path, source: str, **changes) -> Path:
    padding = {"direction": "Right", "pad_id": PAD_ID}
    (folder / "tokenizer.json").write_text(json.dumps(json.loads(TOKENIZER) | {"padding": padding} | changes))
    (file := folder / "toy.py").write_text(source)
    return file


def simulate(folder: Path, source: str) -> tuple[edgetrain.Result, str]:
    starts = [f"{first} {second}" for first in ("my", "the", "help", "slow") for second in "abcdefgh"]
    rows = [f"{start} {end}" for start in starts for end in ("refund,billing", "is broken,fault")]
    for client, own in (("north", rows[:32]), ("south", rows[32:])):
        (place := folder / "data" / client).mkdir(parents=True)
        (place / "rows.csv").write_text("\n".join(["message,label", *own]))
    data = {"data": folder / "data"} if "def read" in source else {"csv": place / "rows.csv", "clients": 2}
    options = {"rounds": 1, "processes": 1, "say": (notes := []).append, "folder": folder / "run"}
    if "csv" in data:
        options["public_test"] = folder / "data/north/rows.csv"
    return edgetrain.simulate(write(folder, source), **data, **options), " ".join(notes)


def attach(folder: Path):
    session = session_of(folder, [])
    manifest = find_model(session.federation, "toy")
    exporter = open_exporter(session, manifest, f"{folder}/toy.py")
    return session.federation.models, attach_onnx(session.federation, manifest, exporter, compare=True)


def with_graph(source: str, arguments: str) -> str:
    return source.replace('(folder, weights["rows"])', f'(folder, weights["rows"], {arguments})')


@pytest.mark.parametrize(
    "source",
    [
        IMPORTS,
        with_graph(IMPORTS, "length=6"),
        with_graph(IMPORTS, "names=['token_type_ids', 'attention_mask', 'input_ids'], length=9"),
        with_graph(IMPORTS, f"names=['ids'], length=6, pad_id={PAD_ID}"),
        READS + DECLARED,
        READS_IDS + DECLARED,
    ],
    ids=["open", "fixed", "longer with types", "own mask", "read", "read of ids"],
)
def test_a_saved_model_answers_sentences(tmp_path, source):
    result, said = simulate(tmp_path, source)
    assert "model.onnx is as good as the trainer" in said
    result.save(saved := tmp_path / "saved")
    assert edgetrain.predict(saved, NEW).values == pytest.approx(PROBABILITIES, abs=1e-6)
    assert edgetrain.encode(saved, NEW)[0].tolist() == [IDS["[CLS]"], IDS["refund"], IDS["[SEP]"], -1, -1, -1]
    check_descriptions("ONNX Runtime", [(saved, pd.DataFrame(NEW))])
    (tmp_path / "new.csv").write_text("message\nRefund\nmy router is BROKEN\n")
    assert edgetrain.predict(saved, tmp_path / "new.csv").values == pytest.approx(PROBABILITIES[:2], abs=1e-6)
    with pytest.raises(InputInvalid, match="number 1 is -2: expected a whole number from -1"):
        load_tested(saved, None).predict(np.array([[2, -2, 3, -1, -1, -1]], np.float32))


def test_the_description_of_an_export_goes_with_it(tmp_path):
    result, _ = simulate(tmp_path, READS + DECLARED)
    saved = result.save(tmp_path / "saved")
    files = {"model.onnx", "tokenizer.json", "USAGE.md", "usage.json"}
    assert files <= {file.name for file in saved.iterdir()}
    write(tmp_path, READS.replace('write_token_graph(folder, weights["rows"])', '(folder / "other").touch()'))
    edgetrain.export(saved, task=tmp_path / "toy.py")
    assert not files & {file.name for file in saved.iterdir()}


def test_text_input_may_be_added_after_a_run_with_read(tmp_path):
    simulate(tmp_path, READS)
    with pytest.raises(TaskInvalid, match=r"takes input_ids as .*, or declare `text_input`"):
        attach(tmp_path)
    write(tmp_path, READS + DECLARED)
    models, manifest = attach(tmp_path)
    served = ServedModel(models, None, "toy", 1, find_description(models, "toy", 1))
    assert [(one.name, one.kind) for one in served.interface.columns] == [("message", "text")]
    (encoded,) = served.encoder.encode(served.encoder.parse_objects(NEW[:1], "rows", 0, "row"), str)
    assert encoded.x.tolist() == [[IDS["[CLS]"], IDS["refund"], IDS["[SEP]"], -1, -1, -1]]
    assert "tokens" in Rollouts._list_requires(SimpleNamespace(models=models), manifest)


@pytest.mark.parametrize("source", [READS, READS_IDS], ids=["texts", "ids"])
def test_another_length_than_that_of_read_is_a_warning_and_can_be_corrected(tmp_path, source):
    result, _ = simulate(tmp_path, source + DECLARED.replace("6", "5"))
    (caveat,) = (one for one in result.verdict.caveats if "differs from the trainer" in one)
    assert "the length in `text_input`" in caveat
    write(tmp_path, source + DECLARED)
    models, _ = attach(tmp_path)
    assert ServedModel(models, None, "toy", 1, find_description(models, "toy", 1)).interface.shape == (6,)


def test_ids_without_a_table_are_not_taken_for_a_check_of_the_tokenizer(tmp_path):
    _, said = simulate(tmp_path, READS_IDS + DECLARED.replace("message", "other"))
    assert "is not measured: only read knows the texts" in said


def test_the_text_input_that_made_the_examples_cannot_change(tmp_path):
    simulate(tmp_path, IMPORTS)
    write(tmp_path, IMPORTS.replace('"length": 6', '"length": 5'))
    with pytest.raises(ModelNotFound, match="has changed since this version was trained"):
        attach(tmp_path)


@pytest.mark.parametrize(
    ("source", "message"),
    [
        (with_graph(IMPORTS, "length=5"), r"takes \[1, 5\] and \[1, 5\]: expected \[1, 6\]"),
        (with_graph(IMPORTS, "names=['input_ids', 'position_ids']"), "position_ids as .*: expected input_ids as"),
        (with_graph(IMPORTS, "names=['ids'], length=6, pad_id=0"), "does not answer as predict .* attention mask"),
        (with_graph(IMPORTS, "is_summed=False"), "expected one answer for the whole text"),
        (IMPORTS.replace('(folder, weights["rows"])', '(folder, weights["rows"][:9])'), "the model's own tokenizer"),
    ],
    ids=["short", "other input", "other padding", "for each token", "other tokenizer"],
)
def test_a_graph_that_does_not_fit_is_refused(tmp_path, source, message):
    simulate(tmp_path, source)
    with pytest.raises(TaskInvalid, match=message):
        attach(tmp_path)


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ('"length"', '"max_length"', "text_input has 'max_length': expected a dict such as"),
        ('"length": 6,', "", "text_input has no length"),
        (": 6,", ": 2.5,", "length=2.5: expected a whole number"),
        ('"message"', '["a", "b"]', "pairs of texts are not supported"),
        ('"tokenizer.json"', '"lost.json"', "lost.json does not exist"),
        ('"tokenizer.json"', "len", "a tokenizer of the type builtin_function_or_method"),
        ('"tokenizer.json"', '"FacebookAI/roberta-base"', "needs Transformers: pip install transformers"),
        ("labels =", "example_shape = (6,)\nlabels =", "example_shape has no effect, because text_input"),
        ("labels =", "image_input = {}\nlabels =", "has text_input and image_input"),
        (
            DECLARED,
            "from edgetrain.tables import *\ncolumns = Columns(Text('a'), tokenizer=Tokenizer('{}', 6))\n",
            "its columns have a tokenizer: expected text_input",
        ),
    ],
)
def test_a_wrong_declaration_is_refused(tmp_path, monkeypatch, old, new, message):
    monkeypatch.setitem(sys.modules, "transformers", None)
    with pytest.raises(TaskInvalid, match=message):
        edgetrain.get_task(str(write(tmp_path, IMPORTS.replace(old, new))))


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"padding": None, "added_tokens": []}, "without a token for padding"),
        ({"padding": {"direction": "Left", "pad_id": 0}}, "padding on the left"),
        ({"truncation": {"direction": "Left"}}, "truncation on the left"),
        ({"model": {}}, "cannot be loaded"),
    ],
)
def test_a_tokenizer_that_cannot_be_followed_is_refused(tmp_path, changes, message):
    with pytest.raises(TaskInvalid, match=message):
        edgetrain.get_task(str(write(tmp_path, IMPORTS, **changes)))


@pytest.mark.parametrize("given", ['"."', "tokenizers.Tokenizer.from_str(TOKENIZER)"])
def test_a_folder_and_an_object_pad_with_their_own_token(tmp_path, given):
    source = "import tokenizers\nfrom tests.helpers.sentences import TOKENIZER\n"
    task = edgetrain.get_task(str(write(tmp_path, source + IMPORTS.replace('"tokenizer.json"', given), padding=None)))
    tokenizer = task.columns.tokenizer
    assert tokenizer.encode(["My refund"]).tolist() == [[2, IDS["my"], IDS["refund"], 3, -1, -1]]
    assert read_pad_id(tokenizer) == IDS["[PAD]"]


def test_a_batch_is_as_long_as_its_longest_text():
    x = Tokens.of_examples(np.array([[5, 0, 6, -1], [7, -1, -1, -1], [-1, -1, -1, -1]], np.float32), PAD_ID)
    assert x.convert(np.ndarray.tolist) == {
        "input_ids": [[5, 0, 6], [7, 1, 1], [1, 1, 1]],
        "attention_mask": [[1, 1, 1], [1, 0, 0], [0, 0, 0]],
    }
    assert x[[2, 1]].convert(np.ndarray.tolist) == {"input_ids": [[1], [7]], "attention_mask": [[0], [1]]}
    assert (len(x), x[2].input_ids.shape, x[:2].convert(np.array, dtype="i4")["input_ids"].dtype) == (3, (1, 1), "i4")
    with pytest.raises(TypeError, match="token ids and their mask"):
        np.asarray(x)
    with pytest.raises(TypeError, match=r"x\.input_ids"):
        x["input_ids"]
