"""Files and identifiers say "image". The earlier word stays only in what is promised or stored."""

import ast
import re

from tests.helpers.project import ROOT, tracked_files

#: Names that programs import, and fields of stored or published documents.
PROMISED = {"PictureInvalid", "PictureData", "SeenPicture", "PICTURE_OBJECTS"}
FIELDS = {"picture", "pictures", "picture_id", "picture_key", "calibration_pictures", "test_pictures"}
WITH_FIELDS = re.compile(
    r"edgetrain/(contracts/.*|documents/.*|server/api/.*messages|datasets/sources|.*/packaging/layers)\.py"
)
#: Promised parameters and aliases.
IN_ONE_FILE = {
    "edgetrain/cli/commands/models.py": "pictures",
    "edgetrain/predicting/boxes.py": "picture",
    "edgetrain/sdk/models/public.py": "pictures",
}
#: The layer's name is in a logical id.
UNCHANGED = ("requirements/layer-pictures.",)
DECLARED_IN_TYPESCRIPT = re.compile(r"(?:\b(?:const|let|function|class|interface|type) |#)(\w+)")


def list_names(path):
    """Return the names in a source file that has the word, without attributes and keywords,
    which are defined elsewhere.
    """
    text = (ROOT / path).read_text() if path.endswith((".py", ".ts")) else ""
    if "picture" not in text.lower():
        return set()
    if path.endswith(".ts"):
        return {*DECLARED_IN_TYPESCRIPT.findall(text)}
    fields = {ast.Name: "id", ast.arg: "arg", ast.FunctionDef: "name", ast.ClassDef: "name"}
    return {getattr(node, fields[type(node)]) for node in ast.walk(ast.parse(text)) if type(node) in fields}


def test_only_promised_names_have_the_earlier_word():
    found = []
    for path in (one.as_posix() for one in tracked_files() if not one.as_posix().startswith(UNCHANGED)):
        allowed = {*PROMISED, IN_ONE_FILE.get(path), *(FIELDS if WITH_FIELDS.fullmatch(path) else ())}
        found += [f"{path}: {name}" for name in {path, *list_names(path)} - allowed if "picture" in name.lower()]
    assert found == []
