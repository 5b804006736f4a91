"""Which files belong to a task: those that its code names, and none that its data name."""

from pathlib import Path

import pytest

from edgetrain.common.text.python_sources import files_of, find_stray_files, read_sources

CELLS = ("a.txt", "notes/b.txt")
OWN = "net.keras"
#: Modules in the task's folder.
HELPERS = {
    "pasted.py": 'NAMES = ["a.txt", "notes/b.txt"]',
    "both.py": 'NAMES = ["a.txt"]\nNET = "net.keras"',
    "other.py": 'labels = ["net.keras"]',
    "package/__init__.py": "from .names import NAMES",
    "package/names.py": 'NAMES = ["a.txt"]',
}
ONLY_DATA = [
    'labels = ("a.txt", "notes/b.txt")',
    'labels: list[str] = ["a.txt"] + ["notes/b.txt"]',
    'labels = ["x"]\nlabels += ["a.txt"]',
    'labels = ["a.txt"]\nlabels = labels + ["x"]',
    'labels = ["a.txt"]\nlabels = sorted(labels)',
    'names = [*labels]\nlabels = [*names, "a.txt"]',
    "rows = list(rows)\nrows = rows[0]\nrows.sum()",
    "\n".join([*(f"x{at + 1} = x{at}.f()" for at in range(400)), "labels = x400"]),
    "\n".join([*(f"x{at + 1} = list(x{at})" for at in range(400)), "labels = x400"]),
    'label_column = "a.txt"',
    'class_weight = {"a.txt": 2.0, **{"notes/b.txt": 1.0}}',
    'class_thresholds = {"a.txt": 0.1}',
    'known_columns = ["a.txt"]',
    '"""a.txt"""',
    'from edgetrain.tables import Category\nCategory("a.txt", ["notes/b.txt"])',
    'from edgetrain.tables import Number as N, Columns\nColumns(N(name="a.txt"), missing=["notes/b.txt"])',
    'from edgetrain.tables import *\nText("a.txt"), Date("notes/b.txt")',
    'import edgetrain\nedgetrain.inputs.Windows(channels=["a.txt"], slow_channels={"notes/b.txt": 1})',
    'from edgetrain import tables\nALL = {"a.txt": ["notes/b.txt"]}\n[tables.Category(n, v) for n, v in ALL.items()]',
    'NAMES = {"a.txt", "notes/b.txt"}\nlabels = tuple(sorted(NAMES))',
    'NAMES = ["a.txt"]\nlabels = [*NAMES[:1], "x"] if NAMES else ["notes/b.txt"]',
    'NAMES = ["a.txt"]\nclass_weight = {name: 1 + at for at, name in enumerate(NAMES)}',
    'BY_ID = {0: "a.txt"}\nlabels = list(BY_ID.values())',
    'def names():\n    return ["a.txt"]\nlabels = names()',
    'class Config:\n    NAMES = ["a.txt"]\nlabels = Config.NAMES',
    'labels = ("a.txt",)\nclass Detector(Base):\n    labels = labels',
    'class Mine(Task):\n    NAMES = ["a.txt"]\n    labels = tuple(name for name in NAMES)',
    "from pasted import NAMES as labels",
    "import pasted as p\nlabels = p.NAMES",
    "from pasted import *\nlabels = NAMES",
    "from package import NAMES\nlabels = NAMES",
    'StringLookup(vocabulary=["a.txt"])',
    'rows[rows["a.txt"] == "notes/b.txt"], source in ("a.txt", "x")',
    'labels = ("a.txt", "notes/b.txt")\ndef load():\n    return rows.map({"a.txt": 0, "notes/b.txt": 1})',
    f'labels = ("a.txt",)\nprint("{"long " * 100}.txt")',
]
WITH_OWN_FILE = [
    'load_model("net.keras")',
    'PATH = Path(__file__).parent / "net.keras"',
    'PATHS = {"net": "net.keras"}\nload_model(PATHS["net"])',
    'for path in {"net.keras": 0.5}:\n    load_model(path)',
    'NEEDED = ["net.keras"]',
    'labels = ("a.txt", "net.keras")\nNET = "net.keras"\nload_model(NET)',
    'labels = ("a.txt", "net.keras")\nNETS = ["net.keras"]',
    'labels = Path("net.keras").read_text().split()',
    'labels = "net.keras"\nlabels = read(labels)',
    'labels = [read(path) for path in ["net.keras"]]',
    'def read(path):\n    return [path]\npath = "net.keras"\nlabels = read(open(path))',
    'CONFIG = {"classes": ["a.txt"], "nets": ["net.keras"]}\nlabels = CONFIG["classes"]',
    'NETS = {"a.txt": "net.keras"}\nlabels = tuple(NETS)',
    'NETS = {"a.txt": "net.keras"}\nlabels = tuple(NETS.keys())',
    'labels = [name for name, path in [("a.txt", "net.keras")]]',
    'labels = [name for name, path in zip(["a.txt"], ["net.keras"])]',
    'labels, nets = ["a.txt"], ["net.keras"]',
    'labels = [one for one in ["a.txt"]]\nnets = [load_model(one) for one in ["net.keras"]]',
    'def load():\n    labels = ["net.keras"]',
    'labels = ["net.keras"]\nclass Mine(Task):\n    labels = ("a.txt",)',
    'from corpora import Text\nText("net.keras")',
    'TextVectorization(vocabulary="net.keras")',
    "import both\nlabels = both.NAMES",
    "import other",
]


@pytest.fixture
def file(tmp_path: Path) -> Path:
    """Return the path of a task, in a folder that has every file that the sources above mention."""
    for name, text in (dict.fromkeys((*CELLS, OWN), "content") | HELPERS).items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    return tmp_path / "task.py"


@pytest.mark.parametrize(
    ("source", "expected"),
    [*((one, []) for one in ONLY_DATA), *((one, [OWN]) for one in WITH_OWN_FILE)],
    ids=lambda value: str(value)[:60],
)
def test_only_code_names_a_file(file: Path, source: str, expected: list[str]) -> None:
    compile(source, "", "exec")  # a source with a mistake would name nothing
    file.write_text(source)
    files = files_of(file)
    assert [name for name in files if not name.endswith(".py")] == expected
    modules = {name: body for name, body in files.items() if isinstance(body, bytes)}
    stored = modules | dict.fromkeys((*CELLS, OWN), b"")
    assert find_stray_files(stored, file.name) == sorted({*CELLS, OWN} - {*expected})


def test_a_cell_names_no_file_outside_the_folder_or_in_the_current_one(
    file: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(file.parent)
    task = file.parent / "notes" / "task.py"
    task.write_text(f'labels = ("a.txt", "../a.txt", {str(file.parent / "a.txt")!r})\nload_model("net.keras")')
    assert read_sources(task).keys() == {"", OWN}


def test_another_spelling_of_a_path_is_not_stray() -> None:
    assert find_stray_files({"task.py": b'open("./notes//b.txt")', "notes/b.txt": b""}, "task.py") == []
