"""Users' tasks, from a file or an installed package, and `tasks new`."""

import os
from pathlib import Path

import numpy as np
import pytest

from edgetrain.errors import TaskInvalid, TaskNotFound, UsageError
from edgetrain.tasks.calls import load_examples
from edgetrain.tasks.compiler.building import build_program, load_or_build
from edgetrain.tasks.compiler.built_programs import task_sha256
from edgetrain.tasks.files.loading import load_seeded_examples
from edgetrain.tasks.files.new_task import write_task
from edgetrain.tasks.registry import get_task, read_task_name, task_names

TASK = """
from edgetrain.contracts import ClientSettings, TensorSpec
from edgetrain.tasks.base import Task

class Mine(Task):
    name = "mine"
    title = "Mine"
    x = TensorSpec(name="x", shape=(4,))
    labels = ("a", "b")
    client = ClientSettings()
    preprocessing = {}

    def models(self):
        return {}

    def load(self):
        raise NotImplementedError
"""
LINES = len(TASK.splitlines())


@pytest.fixture
def plugin(tmp_path, monkeypatch):
    """Return a function that installs a package with tasks: name -> target of its entry point."""

    def install(**points):
        record = tmp_path / "site" / "sensors-1.0.dist-info"
        record.mkdir(parents=True)
        (record / "METADATA").write_text("Metadata-Version: 2.1\nName: sensors\nVersion: 1.0\n")
        lines = [f"{name} = {value}" for name, value in points.items()]
        (record / "entry_points.txt").write_text("\n".join(["[edgetrain.tasks]", *lines, ""]))
        monkeypatch.syspath_prepend(record.parent)

    return install


@pytest.fixture
def file(tmp_path):
    """Return a function that writes a task's file with this text."""

    def write(text):
        path = tmp_path / "mine.py"
        path.write_text(text)
        return str(path)

    return write


def test_a_file_makes_its_task_known(file):
    path = file(TASK)
    assert (get_task(path).name, get_task(path).labels, read_task_name(path)) == ("mine", ("a", "b"), "mine")
    assert "mine" not in task_names()
    file(TASK.replace('("a", "b")', '("c", "d")'))
    assert get_task(path).labels == ("c", "d"), "a change is seen at once"


def test_modules_of_its_folder_are_imported_as_they_are_now_and_belong_to_its_source(file, tmp_path):
    first = tmp_path / "first"
    other = tmp_path / "other"
    digests = set()
    for folder, size in ((first, 1), (other, 2), (other, 3), (first, 1)):
        (folder / "my_parts").mkdir(parents=True, exist_ok=True)
        (folder / "my_parts" / "__init__.py").write_text("from .sizes import SIZE\n")
        (folder / "my_parts" / "sizes.py").write_text(f"SIZE = {size}{' ' * size}\n")
        (folder / "mine.py").write_text(TASK.replace("return {}", "from my_parts import SIZE; return {SIZE: None}"))
        task = get_task(str(folder / "mine.py"))
        assert list(task.models()) == [size]
        digests.add(task_sha256(task))
    assert len(digests) == 3


def test_a_model_or_settings_that_a_file_reads_belong_to_its_source(file, tmp_path, monkeypatch):
    (tmp_path / "here").mkdir()
    monkeypatch.chdir(tmp_path / "here")
    path = file(TASK + "MODEL, CLASSES, TABLE = 'net.keras', 'classes.txt', 'table.csv'\n")
    digests = []
    for name, text in (("net.keras", "1"), ("../classes.txt", "a"), ("../classes.txt", "b"), ("table.csv", "1")):
        Path(name).write_text(text)
        digests.append(task_sha256(get_task(path)))
    assert len(set(digests)) == 3
    assert digests[2] == digests[3], "data do not count"


def test_neighbours_of_a_file_hide_no_installed_module(file, tmp_path):
    (tmp_path / "numpy.py").write_text("")
    assert get_task(file("from numpy import ndarray\n" + TASK)).name == "mine"


def test_an_installed_task_has_the_sources_of_its_package(plugin, tmp_path):
    package = tmp_path / "site" / "sensors"
    plugin(mine="sensors.tasks.mine:Mine")
    (package / "tasks").mkdir(parents=True)
    for place in (package, package / "tasks"):
        (place / "__init__.py").touch()
    (package / "tasks" / "mine.py").write_text("import numpy\nfrom ..layers import SIZE\n" + TASK)
    (package / "layers.py").write_text("SIZE = 1\n")
    (package.parent / "numpy.py").touch()
    before = task_sha256(get_task("mine"))
    (package.parent / "numpy.py").write_text("another package's")
    assert task_sha256(get_task("mine")) == before
    (package / "layers.py").write_text("SIZE = 2\n")
    assert task_sha256(get_task("mine")) != before


def test_a_file_may_be_utf_16(file, tmp_path):
    path = file("")
    Path(path).write_text(TASK.replace('("a", "b")', '("groß", "b")'), encoding="utf-16")
    assert get_task(path).labels == ("groß", "b")


def test_labels_may_be_a_list(file):
    assert get_task(file(TASK.replace('("a", "b")', '["a", "b"]'))).labels == ("a", "b")


def test_a_relative_path_without_a_folder_is_a_file(file, monkeypatch):
    monkeypatch.chdir(Path(file(TASK)).parent)
    assert get_task("mine.py").name == "mine"


def test_a_name_finds_the_file_of_this_folder(file, monkeypatch):
    monkeypatch.chdir(Path(file(TASK)).parent)
    assert get_task("mine").name == "mine"
    Path("digits.py").write_text("1 / 0")
    assert get_task("digits").name == "digits", "a known task comes first"


def test_a_name_is_not_looked_up_to_be_a_name():
    assert read_task_name("whatever-the-cloud-has") == "whatever-the-cloud-has"


@pytest.mark.parametrize(
    ("text", "sentence"),
    [
        ("x = 1\n", "does not define a task: expected one class"),
        ("from edgetrain.tasks.builtin.digits import Digits\n", "does not define a task: expected one class"),
        (TASK + TASK.replace("Mine", "Yours"), r"defines 2 tasks \(Mine, Yours\): expected only one"),
        (TASK.replace("def load", "def other"), "class Mine has no load: expected models and load"),
        (
            TASK + "import a_package_of_nobody\n",
            f", line {LINES + 1} cannot be imported: ModuleNotFoundError: No module",
        ),
        (TASK + "1 / 0\n", f", line {LINES + 1} cannot be imported: ZeroDivisionError: division by zero"),
        ("def f():\n    raise ValueError\n\nf()\n", ", line 2 cannot be imported: ValueError"),
        ("x = 1\n(\n", r", line 2 cannot be imported: SyntaxError: '\(' was never closed"),
        ("raise SystemExit(3)\n", ", line 1 cannot be imported: SystemExit: 3"),
        (
            TASK.replace('"mine"', '"digits"'),
            "name of class Mine is 'digits', which is a task of Edgetrain: expected another",
        ),
        (TASK.replace('"mine"', '"my task"'), "name of class Mine is 'my task': expected 1 to 64 letters"),
        (TASK.replace('"mine"', '"mine\\n"'), "name of class Mine is .*: expected 1 to 64 letters"),
        (TASK.replace('    name = "mine"\n', ""), "class Mine has no name: expected 1 to 64 letters"),
        (TASK.replace('("a", "b")', '"ab"'), "labels of class Mine is 'ab': expected a tuple of strings"),
        (TASK.replace('("a", "b")', '("a", "b", "a")'), "class Mine has the label 'a' twice: expected different ones"),
        (TASK.replace('("a", "b")', '("a", "")'), r"labels of class Mine is \('a', ''\): expected a tuple of strings"),
        (
            TASK.replace("ClientSettings()", "ClientSettings(epoch=3)"),
            r", line \d+ cannot be imported: ClientSettings: epoch is not a field of the input \(did you mean epochs",
        ),
        (TASK.replace("(4,)", '(4,), dtype="uint8"'), "x of class Mine is .*: expected a TensorSpec of float32"),
        (TASK.replace('("a", "b")', '("price",)'), "has one label, 'price': expected two or more classes"),
        (
            TASK.replace("client =", 'loss = "beauty"\n    client ='),
            "loss is 'beauty': expected a function, or a loss of Keras: b",
        ),
        (
            TASK.replace("client =", "loss = max\n    client ="),
            'loss is a function: expected kind as well, such as kind = "regr',
        ),
        (
            TASK.replace("client =", 'kind = "fun"\n    client ='),
            "kind is 'fun': expected one of classification, multilabel",
        ),
        (
            TASK.replace("client =", 'metrics = ("beauty",)\n    client ='),
            "metrics has 'beauty': expected functions of the class, or some of accuracy, ",
        ),
        (
            TASK.replace("client =", 'beauty = max\n    metrics = ("beauty",)\n    client ='),
            "metrics has its function beauty: expected a name that ends in _score, _share, _error, _loss",
        ),
        (
            TASK.replace("client =", 'loss = "mse"\n    metrics = ("accuracy",)\n    client ='),
            "metrics has 'accuracy': expected functions of the class, or some of r2_score, .*, mean_absolute_error",
        ),
        (TASK.replace("ClientSettings()", "{}"), "client of class Mine is {}: expected ClientSettings"),
        (TASK.replace('TensorSpec(name="x", shape=(4,))', "(4,)"), r"x of class Mine is \(4,\): expected a TensorSpec"),
        (TASK + "    def __init__(self, size): ...\n", "class Mine cannot be created without arguments: TypeError"),
    ],
)
def test_a_wrong_file_is_reported_in_one_sentence(file, text, sentence):
    path = file(text)
    with pytest.raises(TaskInvalid, match=f"^{path}.*{sentence}"):
        get_task(path)


def test_metrics_may_have_any_name_that_keras_has_for_them(file):
    text = TASK.replace("client =", 'loss = "MSE"\n    metrics = ["MeanAbsoluteError", "R2"]\n    client =')
    assert get_task(file(text)).metrics == ("mean_absolute_error", "r2")
    assert get_task(file(text.replace('["MeanAbsoluteError", "R2"]', '"mae"'))).metrics == ("mae",)


def test_a_file_that_is_not_there(tmp_path):
    with pytest.raises(TaskNotFound, match=r"^/.*mine\.py does not exist: expected"):
        get_task(str(tmp_path / "mine.py"))
    with pytest.raises(TaskNotFound, match="does not exist"):
        get_task(f"{tmp_path}/")


# --- installed packages


def test_a_package_that_is_installed_while_the_program_runs_is_found(plugin, tmp_path):
    plugin(starter="edgetrain.tasks.files.starter:OwnTask")
    os.utime(tmp_path / "site", (0, 0))
    assert "later" not in task_names()
    record = tmp_path / "site" / "later-1.0.dist-info"
    record.mkdir()
    (record / "entry_points.txt").write_text("[edgetrain.tasks]\nlater = later:Task\n")
    assert "later" in task_names()


def test_an_entry_point_makes_its_task_known(plugin, file):
    plugin(starter="edgetrain.tasks.files.starter:OwnTask")
    assert task_names() == ("detection", "digits", "femnist", "shakespeare", "starter")
    assert get_task("starter").labels == ("low", "middle", "high")
    with pytest.raises(TaskInvalid, match="'starter', which is a task of an installed package"):
        get_task(file(TASK.replace('"mine"', '"starter"')))


@pytest.mark.parametrize(
    ("point", "sentence"),
    [
        ("a_package_of_nobody:Task", "cannot be imported: ModuleNotFoundError"),
        ("edgetrain.tasks.files.starter:Nothing", "cannot be imported: AttributeError"),
        ("edgetrain.tasks.partition:dirichlet", "is not a task: expected a class"),
        ("edgetrain.tasks.base:Task", "is not a task: expected a class"),
        ("edgetrain.tasks.files.starter:OwnTask", "the task's name is 'starter': expected the name of the entry point"),
    ],
)
def test_an_entry_point_that_is_wrong(plugin, point, sentence):
    plugin(theirs=point)
    with pytest.raises(TaskInvalid, match=f"^entry point theirs = {point} of sensors.*{sentence}"):
        get_task("theirs")
    assert get_task("digits").name == "digits"


# --- a new task


@pytest.mark.tensorflow
@pytest.mark.parametrize(("full", "model"), [(False, "model"), (True, "dense")])
def test_a_new_task_works_as_it_is(tmp_path, monkeypatch, full, model):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    path = write_task("flowers", tmp_path / "mine.py", full=full)
    task = get_task(str(path))
    built = build_program(task)
    assert (built.task, built.model, built.spec.parameters) == ("flowers", model, 131)
    assert built.spec.labels == ("low", "middle", "high")
    assert load_or_build(task, cache=tmp_path).files == built.files, "cached by the file's own source"
    data = load_examples(task)
    tested = 200 if full else 223  # about a sixth
    assert (data.x.shape, data.test_x.shape, set(data.y)) == ((1200 - tested, 4), (tested, 4), {0, 1, 2})
    assert f"edgetrain federate --task {path}" in path.read_text()
    assert "starter" not in path.read_text()


def test_a_new_task_is_written_to_a_file_of_its_name(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert str(write_task("flowers")) == "flowers.py"
    before = (tmp_path / "flowers.py").read_bytes()
    with pytest.raises(UsageError, match=r"flowers\.py exists already"):
        write_task("flowers")
    assert (tmp_path / "flowers.py").read_bytes() == before


@pytest.mark.parametrize(
    ("name", "out", "sentence"),
    [
        ("my task", None, "the task's name 'my task': expected 1 to 64"),
        ("", None, "the task's name '': expected 1 to 64"),
        ("digits", None, "the task's name is 'digits', which is a task of Edgetrain"),
        ("mine", "mine.txt", r"mine\.txt: expected a file name that ends in \.py"),
        ("mine", "nowhere/mine.py", r"nowhere/mine\.py cannot be written: No such file or directory"),
    ],
)
def test_a_new_task_that_cannot_be(tmp_path, monkeypatch, name, out, sentence):
    monkeypatch.chdir(tmp_path)
    with pytest.raises((UsageError, TaskInvalid), match=sentence):
        write_task(name, None if out is None else tmp_path / out)
    assert list(tmp_path.iterdir()) == []


def test_the_load_of_a_file_draws_the_same_numbers_each_time(tmp_path):
    returned = "return Examples(np.random.rand(2, 4), [0, 1], np.random.rand(2, 4), [0, 1])"
    source = TASK.replace("raise NotImplementedError", returned).replace("import Task", "import Examples, Task")
    (file := tmp_path / "mine.py").write_text(f"import numpy as np\n{source}")
    task = get_task(str(file)).changed(title="Changed")
    expected = np.random.RandomState(7).rand(2, 4).astype(np.float32)
    for _ in range(2):
        np.testing.assert_array_equal(load_seeded_examples(task).x, expected)
