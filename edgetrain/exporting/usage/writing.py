"""Add `USAGE.md` and `usage.json` to a staged model, `coefficients.csv` to a regression, and `tokenizer.json`.

The two files tell people and programs how to run a saved model without Edgetrain. This module collects the facts, and
`page.py` writes the text. `saving.py` calls `write_usage` after it has added the wanted format. A *staged* model is in
a temporary folder, whose files will then replace the model in the user's folder.
"""

from pathlib import Path
from typing import Final

from edgetrain import keys
from edgetrain.common.quiet import quiet
from edgetrain.common.whole_files import write_files
from edgetrain.contracts.predictions import OnnxSpec, SelfTest
from edgetrain.errors import ProgramInvalid
from edgetrain.exporting.coefficient_files import format_csv, tabulate_folder
from edgetrain.exporting.model_source import ClientModel
from edgetrain.exporting.saved_files import list_staying_files
from edgetrain.exporting.staged_models import StagedModel
from edgetrain.exporting.usage.facts import ModelFiles
from edgetrain.exporting.usage.page import describe_usage
from edgetrain.inputs.tables.layout import COLUMNS_PRODUCER
from edgetrain.inputs.tables.tokens import Tokenizer
from edgetrain.models.inference.answer_parts import AnswerPart, list_answer_parts
from edgetrain.models.inference.interfaces import add_served_columns
from edgetrain.models.runtime.frozen_model import FrozenModel
from edgetrain.storage.base import parse_record
from edgetrain.tasks.pretrained.table import read_tokenizer_notice

#: An ONNX file names its producer within this many bytes from its beginning.
HEADER_BYTES: Final = 64


def write_usage(model: StagedModel, folder: Path) -> None:
    """Write the files into the staged model's folder. `folder` is the user's, and is only read.

    If `folder` has the same model already, its other formats will stay there, so they are described, too.

    Nothing is written for a detector, which has its `detector.json` instead. Nor is it for a model without
    `model.tflite`, such as a trainer's, whose export is known only to its author, unless it has `text_input`.
    """
    if not (model.folder / keys.SPEC_FILE).is_file() or model.spec.kind == "detection":
        return
    _write_tokenizer(model)
    if not (model.folder / keys.MODEL_FILE).is_file():
        _write_trainers_usage(model)
        return
    try:
        with quiet():  # LiteRT prints a greeting
            frozen = FrozenModel(model.folder / keys.MODEL_FILE, in_place=True)
    except ProgramInvalid as error:
        model.note(f"{keys.USAGE_FILE} is not written: {error}")
        return
    paths = {name: folder / name for name in list_staying_files(folder, model.folder)}
    paths |= {path.name: path for path in model.folder.iterdir()}
    takes_columns = keys.ONNX_FILE in paths and _takes_columns(paths[keys.ONNX_FILE])
    files = ModelFiles(
        paths, frozen.output(), list_answer_parts(model.spec, frozen), takes_columns, frozen.cuts_padding
    )
    table = tabulate_folder(model)
    write_files(model.folder, describe_usage(model.spec, files, _name_owner(model), table))
    if table is not None:
        write_files(model.folder, {keys.COEFFICIENTS_FILE: format_csv(table)})


def _write_trainers_usage(model: StagedModel) -> None:
    """Describe a trainer's `model.onnx`, if it takes the tokens of a text."""
    onnx = _read_onnx_spec(model)
    if onnx is None or onnx.text is None:
        return
    served = onnx.interface
    # The graph's examples and labels are in `onnx.json`, because the `task.json` of a trainer with `read` lacks them.
    x = model.spec.x.model_copy(update={"shape": served.shape})
    spec = add_served_columns(model.spec, onnx).model_copy(update={"x": x})
    count = len(parse_record(model.read(keys.SELF_TEST_FILE) or b"", keys.SELF_TEST_FILE, SelfTest).answer)
    are_logits = served.kind != "regression" and not onnx.are_probabilities
    part = AnswerPart("", served.kind, served.labels, (), spec.thresholds, 0, count, are_logits)
    files = ModelFiles([keys.ONNX_FILE], onnx.output, [part], takes_columns=False, pad_id=onnx.text.pad_id)
    write_files(model.folder, describe_usage(spec, files, _name_owner(model)))


def _read_onnx_spec(model: StagedModel) -> OnnxSpec | None:
    body = model.read(keys.ONNX_SPEC_FILE)
    return None if body is None else parse_record(body, keys.ONNX_SPEC_FILE, OnnxSpec)


def _name_owner(model: StagedModel) -> str | None:
    """Return the sentence that says whose a personal model is, or None for any other model."""
    body = model.read(keys.CLIENT_FILE)
    return None if body is None else parse_record(body, keys.CLIENT_FILE, ClientModel).introduce()


def _write_tokenizer(model: StagedModel) -> None:
    """Write the tokenizer of a model's columns, if they have one. A pretrained one comes with its licence."""
    onnx = _read_onnx_spec(model)
    spec = model.spec if onnx is None else add_served_columns(model.spec, onnx)
    tokenizer = Tokenizer.from_json(spec.input_spec.columns or {})
    if tokenizer is None:
        return
    write_files(model.folder, {keys.TOKENIZER_FILE: tokenizer.describe_for_library().encode()})
    # The notice of a sentence encoder covers its tokenizer.
    if model.read(keys.LICENSE_FILE) is None and (notice := read_tokenizer_notice(tokenizer.sha256)):
        write_files(model.folder, {keys.LICENSE_FILE: notice})


def _takes_columns(onnx_file: Path) -> bool:
    """Return whether an ONNX file has an input for each column of a table. The name of its producer shows that."""
    with onnx_file.open("rb") as file:
        return COLUMNS_PRODUCER.encode() in file.read(HEADER_BYTES)
