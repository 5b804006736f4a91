"""The paths and the names that any page has in backticks exist.

Nothing is imported: a name has to be a word of the code.
"""

import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path

import pytest

from tests.helpers.project import OURS, ROOT, tracked_files

FILES = tracked_files()
TOP_FOLDERS = {file.parts[0] for file in FILES if len(file.parts) > 1}
SOURCE_SUFFIXES = (".py", ".ts", ".c", ".h", ".md", ".lock", ".ipynb")
#: On other pages, a file without a folder is the reader's own.
ABOUT_THE_CODE = ("CONTRIBUTING.md", "docs/contributing/", "docs/architecture.md", "docs/adr/", "benchmarks/", "web/")
PLACEHOLDER = re.compile(r"\b(NAME|FILE|TASK|DIR)|^path/to/|^edgetrain/\d")
#: Not in quotes, where it is a text, such as the name of an entry point.
MODULE = re.compile(rf"(?<![\w./'\"-])(?:{'|'.join(OURS)}|benchmarks|tools)(?:\.[A-Za-z_]\w*)+")
#: "`open_folder` in `opening.py`", "`KINDS` (`registry.py`)" and "`test_runs.py::test_a_run`".
NAME_IN_FILE = (
    re.compile(r"`(?P<name>[\w.]+)(?<!\.py)` (?:in |\()\[?`(?P<file>[\w/]+\.py)`"),
    re.compile(r"(?P<file>[\w/]+\.py)::(?P<name>\w+)"),
)
NOT_IN_THE_REPOSITORY = {
    # Results of a build, and a clone's folder.
    *("edgetrain/deployment/packed", "web/dist", "edgetrain/notebooks"),
    # Names of other projects, and a column of public data.
    *("BucketDeployment", "autoDeleteObjects", "ClientContext", "SageMakerCreateTrainingJob", "wait_for_function"),
    *("DYNAMIC_UPDATE_SLICE", "XlaDynamicUpdateSlice", "min_train_nodes", "secure_mode", "bleu_score", "yr_renovated"),
    # A file of Speech Commands.
    "0a7c2a8d_nohash_0",
    # Earlier alarms, and an earlier output.
    *("ScoresDrifted", "DetectObjectsErrors", "AlarmTopicArn"),
}
TO_WORDS = bytes(byte if re.match(rb"\w", bytes([byte])) else ord(" ") for byte in range(256))


def read_words(*files: Path) -> set[str]:
    return {word for file in files for word in set((ROOT / file).read_bytes().translate(TO_WORDS).decode().split())}


@cache
def collect_names() -> set[str]:
    """Return the words of all code, the names of files, and the ids of deployed resources without their hashes."""
    code = [
        file
        for file in FILES
        if (file.suffix in {".py", ".ts", ".c", ".h", ".toml", ".yml"} or file.name in {"Makefile", "openapi.json"})
        and file.name != Path(__file__).name
    ]
    deployed = read_words(*(file for file in FILES if file.parent.name == "snapshots"))
    return {
        *read_words(*code),
        *(part for file in FILES for part in (file.stem, file.parent.name)),
        *(re.sub(r"^Alarms|[0-9A-F]{8}$", "", word) for word in deployed),
    }


@cache
def index_paths() -> dict[str, list[Path]]:
    """Return the files and folders by each ending of their paths: `a/b.py` is also found as `b.py`."""
    index: dict[str, list[Path]] = {}
    for path in {*FILES, *(folder for file in FILES for folder in file.parents)}:
        for start in range(len(path.parts)):
            index.setdefault("/".join(path.parts[start:]), []).append(path)
    return index


def is_path_of_code(page: str, word: str) -> bool:
    if not re.fullmatch(r"\w[\w./-]*", word) or PLACEHOLDER.search(word):
        return False
    if "/" in word:
        return word.endswith(SOURCE_SUFFIXES) or word.partition("/")[0] in TOP_FOLDERS
    return word.endswith(SOURCE_SUFFIXES) and page.startswith(ABOUT_THE_CODE)


def is_in_its_module(dotted_name: str) -> bool:
    """Return whether a name such as `edgetrain.cdk.Site` is a module, or a word of the module that it begins with."""
    path = ROOT
    for part in dotted_name.split("."):
        if (path / f"{part}.py").is_file():
            path /= f"{part}.py"
        elif (path / part).is_dir():
            path /= part
        else:
            return part in read_words(*filter(Path.is_file, (path, path / "__init__.py")))
    return True


def find_missing(page: str, text: str) -> Iterator[str]:
    # A script that the page gives to its reader exists on that page, and need not be in the repository.
    scripts = set(re.findall(r"^Save as `([\w.]+)`:$", text, re.MULTILINE))
    for span in set(re.findall(r"`([^`\n]+)`", text)) - scripts:
        paths = [word.rstrip("/") for word in re.split(" |::", span) if is_path_of_code(page, word)]
        yield from (path for path in paths if path not in index_paths())
        if (name := re.fullmatch(r"([\w.]+)(\(.*\))?", span)) and not PLACEHOLDER.search(span) and "XXXX" not in span:
            # Plain words may be anything, such as a class of the reader's data.
            identifiers = {part for part in name[1].split(".") if name[2] or re.search(r"._.|.[A-Z].*[^_]$", part)}
            yield from identifiers - collect_names() - {""}
    yield from (name for name in set(MODULE.findall(text)) if not is_in_its_module(name))
    for place in (found for pattern in NAME_IN_FILE for found in pattern.finditer(text)):
        files = index_paths().get(place["file"])
        if files and not set(place["name"].split(".")) <= read_words(*files):
            yield f"{place['name']} in {place['file']}"


def test_the_paths_and_names_of_all_pages_exist() -> None:
    pages = [str(file) for file in FILES if file.suffix == ".md"]
    missing = {(page, name) for page in pages for name in find_missing(page, (ROOT / page).read_text())}
    assert sorted(f"{page}: {name}" for page, name in missing if name not in NOT_IN_THE_REPOSITORY) == []


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("`runtime/program.py` and `models/runtime/updates.py`", "runtime/program.py"),
        ("`pytest tests/unitt/ -k x`", "tests/unitt"),
        ("`limitz.py`", "limitz.py"),
        ("Save as `makez.py`:\n\nRun `makez.py` and `mkaez.py`.", "mkaez.py"),
        ("`open_foldr`", "open_foldr"),
        ("`RunInputt.rounds`", "RunInputt"),
        ("`deployment.prunee(task)`", "prunee"),
        ("```python\nedgetrain.cdk.RunInput()\n```", "edgetrain.cdk.RunInput"),
        ("`python -m benchmarks.limits`", "benchmarks.limits"),
        ("`open_folder` in `edgetrain/limits.py`", "open_folder in edgetrain/limits.py"),
        ("`tests/unit/project/test_tree.py::test_x`", "test_x in tests/unit/project/test_tree.py"),
    ],
)
def test_a_wrong_path_or_name_is_found(text: str, expected: str) -> None:
    assert list(find_missing("CONTRIBUTING.md", text)) == [expected]
