"""What is remembered about a task's file holds only while everything that its code depended on is unchanged."""

import os
import sys
from pathlib import Path

import h5py
import keras
import numpy as np
import pytest
from safetensors.numpy import save_file

from edgetrain.common import phases
from edgetrain.contracts import ClientSettings, Schedule
from edgetrain.errors import TaskInvalid
from edgetrain.sdk.tasks.settings import list_settings
from edgetrain.tables import Category, Columns, Date, Number
from edgetrain.tasks.compiler import building
from edgetrain.tasks.files import beside, memory, observations, recording, stand_ins, without_keras
from edgetrain.tasks.files.loading import _execute_file
from edgetrain.tasks.files.memory import forget, note_obstacle, recall, recorded, remember
from edgetrain.tasks.files.plain_values import text_of, value_of
from edgetrain.tasks.files.stand_ins import for_users, is_stand_in, real_task
from edgetrain.tasks.files.without_keras import own_examples, stated_name
from edgetrain.tasks.registry import get_task, get_task_lazily

pytestmark = pytest.mark.tensorflow


@pytest.fixture
def file(tmp_path, monkeypatch):
    """Return the place of a task's file in the current folder. The process counts as one without Keras."""
    (folder := tmp_path / "project").mkdir()
    monkeypatch.chdir(folder)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setenv("KERAS_HOME", str(folder))
    monkeypatch.setattr(sys, "path", [str(folder / "first"), *sys.path])
    monkeypatch.setattr(memory, "has_keras", lambda: False)
    monkeypatch.setattr(memory, "_RECORDINGS", {})
    monkeypatch.setattr(beside._BESIDE, "folders", [])
    assert observations.is_installed(memory.__file__)  # which notes the real folder
    monkeypatch.setattr(observations, "OURS", folder / "edgetrain")
    yield folder / "net.py"
    new_process()


def new_process():
    memory._RECORDINGS.clear()
    for name in [name for name in sys.modules if name.partition(".")[0] in ("sizes", "parts", "afar")]:
        del sys.modules[name]


def write(name, text=""):
    Path(name).parent.mkdir(parents=True, exist_ok=True)
    Path(name).write_text(text)


def execute(file, source):
    """Execute a file, and remember a value for it. Return the notes about that."""
    file.write_text(source)
    notes = []
    with recorded(file):
        _execute_file(file)
    remember(file, "topic", "value")
    note_obstacle(file, notes.append)
    new_process()
    return notes


def write_h5(value):
    with h5py.File("w.h5", "w") as opened:
        opened["w"] = value


def save_model(width):
    keras.Sequential([keras.Input((2,)), keras.layers.Dense(width)]).save("net.bin.keras")


#: A file's source, and a function of 1 or 2 that sets up or changes what it depends on.
DEPENDENCIES = {
    "the file": ("", lambda n, _: write("net.py", "#" * n)),
    "a module": ("import sizes", lambda n, _: write("sizes.py", f"W = {n}")),
    "a module's module": ("import parts", lambda n, _: (write("parts.py", "import sizes"), write("sizes.py", "#" * n))),
    "a package's module": (
        "from parts import a",
        lambda n, _: (write("parts/__init__.py"), write("parts/a.py", "#" * n)),
    ),
    "a module on the path": ("import afar", lambda n, _: write("first/afar.py", "#" * n)),
    "a module on an added path": (
        "import sys; sys.path.append('lib'); import afar; sys.path.pop()",
        lambda n, _: write("lib/afar.py", "#" * n),
    ),
    "a module that a library imports": (
        "import logging.config; logging.config.BaseConfigurator({}).resolve('afar')",
        lambda n, _: write("first/afar.py", "#" * n),
    ),
    "a module that shadows": ("import sizes", lambda n, _: write("sizes.py" if n == 1 else "first/sizes.py")),
    "a package that shadows": ("import sizes", lambda n, _: write("sizes.py" if n == 1 else "sizes/__init__.py")),
    "a module that shadows a library": ("import csv", lambda n, _: n == 2 and write("first/csv.py")),
    "a missing module": ("try: import sizes\nexcept ImportError: pass", lambda n, _: n == 2 and write("sizes.py")),
    "an installed package": ("", lambda n, _: write(f"first/some-{n}.0.dist-info/METADATA")),
    "Edgetrain": ("", lambda n, _: write("edgetrain/kinds.py", "#" * n)),
    "a file": ("open('w' + '.bin').close()", lambda n, _: write("w.bin", str(n))),
    "an array": ("import numpy; numpy.fromfile('w.bin', 'u1')", lambda n, _: write("w.bin", str(n))),
    "a missing file": ("try: open('w')\nexcept OSError: pass", lambda n, _: n == 2 and write("w")),
    "a probed file": ("import pathlib; pathlib.Path('w').exists()", lambda n, _: n == 2 and write("w")),
    "a file's size": ("import os; os.path.getsize('w')", lambda n, _: write("w", "#" * n)),
    "a folder": ("import os; os.listdir('data')", lambda n, _: write(f"data/{n}")),
    "a pattern": ("import glob; glob.glob('data/*/*')", lambda n, _: write(f"data/a/{n}")),
    "HDF5": ("from h5py import File; File('w.h' + str(5)).close()", lambda n, _: write_h5(n)),
    "safetensors": (
        "from safetensors.numpy import load_file; load_file('w')",
        lambda n, _: save_file({"w": np.float32([n])}, "w"),
    ),
    "a Keras file": ("import keras; keras.models.load_model('net.%s.keras' % str('bin'))", lambda n, _: save_model(n)),
    "a variable": ("import os; os.getenv('WIDTH')", lambda n, patch: patch.setenv("WIDTH", str(n))),
    "a missing variable": ("import os; 'WIDTH' in os.environ", lambda n, patch: n == 2 and patch.setenv("WIDTH", "")),
    "a variable of TensorFlow": ("", lambda n, patch: patch.setenv("TF_SOMETHING", str(n))),
    "Keras's settings": ("", lambda n, _: write("keras.json", str(n))),
    "the current folder": ("import os; os.getcwd()", lambda n, patch: n == 2 and patch.chdir("..")),
    "a relative path": ("open('w').close()", lambda n, patch: write("w") if n == 1 else patch.chdir("..")),
}


@pytest.mark.parametrize("what", DEPENDENCIES)
def test_a_change_is_noticed(file, monkeypatch, what):
    source, make = DEPENDENCIES[what]
    make(1, monkeypatch)
    assert execute(file, source) == []
    assert recall(file, "topic") == "value"
    make(2, monkeypatch)
    assert recall(file, "topic") is None


def test_other_changes_do_not_count(file, monkeypatch):
    execute(file, "import numpy as np\nnp.random.seed(1); np.random.rand(); np.random.default_rng(1).random()")
    write("notes.txt")
    os.utime(file, (1, 1))
    monkeypatch.setenv("WIDTH", "1")
    monkeypatch.chdir("..")
    assert (recall(file, "topic"), recall(file, "another")) == ("value", None)
    forget(file)
    assert recall(file, "topic") is None


@pytest.mark.parametrize(
    ("source", "obstacle"),
    [
        ("import time", "imports time"),
        ("exec('import subprocess')", "imports subprocess"),
        ("import threadpoolctl", "imports threadpoolctl"),
        ("import __main__", "imports __main__, which other code has imported before"),
        ("import os; os.system('true')", "starts a process"),
        ("import sys; sys.audit('socket.connect', None, None)", "uses the network"),
        ("from datetime import date; date.today()", "uses `today`"),
        ("import numpy; numpy.datetime64('now')", "uses `now`"),
        ("import sys; sys.argv", "uses `argv`"),
        ("import os; dict(os.environ)", "lists the environment variables"),
        ("open('log', 'w').close()", "writes log"),
        ("import h5py; h5py.File('log', 'w').close()", "writes log"),
        ("open('/dev/zero').close()", "reads /dev/zero, which is not a regular file"),
        ("import numpy; numpy.random.default_rng()", "asks the system for a random seed"),
        ("import numpy; numpy.random.rand(); numpy.random.seed(1)", "draws random numbers without a seed"),
        ("import random; random.random()", "draws random numbers without a seed"),
        ("import random; random.Random()", "asks the system for a random seed"),
        ("import tensorflow as tf; tf.io.read_file(__file__)", "reads files or the clock with TensorFlow"),
        ("import tensorflow as tf; tf.io.gfile.GFile(__file__).read()", "reads files or the clock with TensorFlow"),
        ("import tensorflow as tf; tf.function(tf.timestamp)()", "reads files or the clock with TensorFlow"),
    ],
)
def test_what_cannot_be_recorded_is_not_remembered(file, source, obstacle):
    assert execute(file, source) == [f"Every run builds the model of net.py again, because its code {obstacle}."]
    assert recall(file, "topic") is None


def test_numbers_that_a_library_draws_while_it_is_imported_do_not_count(file, monkeypatch):
    write("first/parts/__init__.py")
    write("first/parts/late.py", "import random; random.random()")
    installed = (*observations._installations(), str(file.parent / "first"))
    monkeypatch.setattr(observations, "_installations", lambda: installed)
    monkeypatch.setattr(recording, "MODULES", {"parts"})
    assert execute(file, "import parts; from parts import late") == []


def test_a_file_that_changes_during_the_build_is_not_remembered(file):
    write("w", "1")
    file.write_text("open('w').close()")
    with recorded(file):
        _execute_file(file)
    write("w", "2")
    remember(file, "topic", "value")
    write("w", "1")
    assert recall(file, "topic") is None


def test_nothing_is_recalled_or_recorded_if_other_code_may_have_changed_keras_or_a_module(file, monkeypatch):
    write("first/afar.py")
    execute(file, "import afar")
    __import__("afar")
    assert recall(file, "topic") is None
    assert "which other code has imported before" in execute(file, "import afar")[0]
    assert recall(file, "topic") == "value"
    with monkeypatch.context() as patch:
        patch.setattr(memory, "has_keras", lambda: True)
        assert recall(file, "topic") is None
        execute(file, "")
    assert recall(file, "topic") is None


def test_functions_are_as_before_afterwards_also_after_an_error(file):
    def functions():
        return os.stat, __builtins__["__import__"], h5py.File.__init__, type(os.environ).__getitem__

    before = functions()
    with pytest.raises(TaskInvalid, match="ZeroDivisionError"):
        execute(file, "1 / 0")
    assert functions() == before


def test_python_knows_what_the_watched_functions_support(file):
    write("w")
    Path("link").symlink_to("w")
    execute(
        file, "import os, shutil; assert os.stat in os.supports_fd; shutil.copy2('link', 'copy', follow_symlinks=False)"
    )
    assert Path("copy").readlink() == Path("w")


def test_a_file_does_not_depend_on_how_its_progress_is_shown(file, monkeypatch):
    monkeypatch.setattr(phases, "QUIET_SECONDS", 0)
    monkeypatch.setattr(phases, "TICK_SECONDS", 3600)
    with phases.shown(os.environ.get, "net"):  # the note is the name of a variable
        execute(file, "import keras")
    (record,) = memory._record_path(file, "").parent.iterdir()
    assert b"Building net" not in record.read_bytes()


def test_a_damaged_record_is_ignored_and_no_record_has_a_variables_value(file, monkeypatch, tmp_path):
    monkeypatch.setenv("TOKEN", "a-secret")
    execute(file, "import os; os.environ['TOKEN']")
    (record,) = (tmp_path / "cache").rglob(".files/*/*")
    whole = record.read_bytes()
    assert b"a-secret" not in whole
    for damaged in (b"", whole[:-9], whole.replace(b"value", b"other")):
        record.write_bytes(damaged)
        assert recall(file, "topic") is None


def test_only_plain_values_are_remembered():
    client = ClientSettings(epochs=2, schedule=Schedule(name="cosine", final=0.1))
    values = {"client": client, 3: (np.str_("a"), ["list"]), "range": (np.float32(1), float("inf"), None)}
    read = value_of(text_of(values))
    assert (read, read["client"].model_fields_set) == (values, {"epochs", "schedule"})
    columns = Columns(Number("a", 2.0), Category("b", ("x", "y")), Date("c", ("hour",)), missing=("?",))
    assert vars(value_of(text_of(columns))) == vars(columns)
    assert not any(map(text_of, (print, lambda: 1, keras.losses.Huber(), np.zeros(3), [Path()])))


# --- stand-ins

SHORT = """
import keras
import numpy as np

loss = keras.losses.Huber(delta=2.0)
class_weight = None
model = keras.Sequential([keras.Input((4,)), keras.layers.Dense(1)])
model.compile(keras.optimizers.SGD(0.5))
scale = 1

def load():
    return scale * np.random.rand(12, 4), np.loadtxt("y")
"""
CLASS = """
import keras
from edgetrain.tasks.builtin.detection import Detection

class Mine(Detection):
    name = "mine"
    width = 3

    def models(self):
        return {"wide": lambda: (self.width, self.labels), "other": list}
"""


def known_twice(file, source, monkeypatch):
    """Return a file's task as a first and a second process get it."""
    file.write_text(source)
    with monkeypatch.context() as patch:
        patch.setattr(stand_ins, "has_keras", iter((False, True)).__next__)
        first = get_task_lazily(str(file))
    return first, get_task_lazily(str(file))


def test_a_stand_in_has_the_settings_of_its_file(file, monkeypatch):
    first, second = known_twice(file, SHORT, monkeypatch)
    assert (is_stand_in(first), is_stand_in(second), is_stand_in(get_task(str(file)))) == (False, True, False)
    assert list_settings(second) == list_settings(first)
    for name in {*stand_ins.ATTRIBUTES, "shapes"} - {"loss", "origins"}:
        assert getattr(second, name) == getattr(first, name), name
    assert isinstance(real_task(second).loss, keras.losses.Huber)
    assert stand_ins.known_file(for_users(second)) is None


def test_a_stand_in_passes_the_datas_classes_on(file, monkeypatch):
    _, task = known_twice(file, CLASS, monkeypatch)
    assert (is_stand_in(task), task.lacks_labels(), list(task.models())) == (True, True, ["wide", "other"])
    fitted = task.with_labels(("cat", "dog")).with_objects(40)
    assert (fitted.models()["wide"](), real_task(fitted).y) == ((3, ("cat", "dog")), fitted.y)
    tasks = (task, fitted, fitted.with_objects(100), fitted.changed(weighted=True))
    assert len({building._topic(one, model, "program") for one in tasks for model in task.models()}) == 8
    assert building._topic(task.changed(models=dict), "wide", "program") is None


def test_a_class_with_its_own_methods_has_no_stand_in(file, monkeypatch):
    _, task = known_twice(file, CLASS + "\n    def lacks_labels(self):\n        return False\n", monkeypatch)
    assert not is_stand_in(task)


WITH_A_CONSTRUCTOR = """
from edgetrain.contracts import ClientSettings, TensorSpec
from edgetrain.tasks.base import Examples, Task

class Mine(Task):
    name, title, labels, x, preprocessing = "mine", "", ("0", "1", "2"), TensorSpec(name="x", shape=(4,)), {}
    client = ClientSettings()

    def __init__(self):
        self.width = model.count_params()

    def models(self):
        return {"model": lambda: model}

    def load(self):
        return Examples(*load(), *load())
"""


@pytest.mark.parametrize(
    ("more", "is_executed"),
    [
        ("", False),
        ("import afar, math\nscale = math.pi", False),
        ("try: import afar\nexcept: raise SystemExit('install Keras')", False),
        ("scale = 2 * model.count_params()", True),
        pytest.param(WITH_A_CONSTRUCTOR, True, id="a constructor that needs Keras"),
    ],
)
def test_own_data_come_without_keras_only_if_they_are_the_same(file, monkeypatch, more, is_executed):
    def loaded():
        executed.clear()
        with monkeypatch.context() as patch:
            patch.setattr(without_keras, "OF_KERAS", ("afar",))
            new_process()
            return own_examples(get_task_lazily(str(file)))

    write("y", "1 " * 12)
    write("first/afar.py", "import keras")
    first, _ = known_twice(
        file,
        SHORT.replace("import keras", "from afar import keras; keras.utils.set_random_seed(1)") + more,
        monkeypatch,
    )
    wanted = own_examples(first)
    executed = []
    run = stand_ins.task_of_file
    monkeypatch.setattr(stand_ins, "task_of_file", lambda path: executed.append(path) or run(path))
    np.testing.assert_array_equal(loaded().x, wanted.x)
    assert bool(executed) == is_executed
    write("y", "2 " * 12)
    assert set(loaded().y.ravel()) == {2}
    loaded()
    assert bool(executed) == is_executed


@pytest.mark.parametrize(
    ("source", "name"),
    [
        ("model = 1", "net"),
        ("name = 'wind'\nclass Own(keras.Layer):\n    name = 'own'\ndef model():\n    name = 'inner'", "wind"),
        ("name = 'a' + 'b'\nmodel = 1", None),
        ("if True:\n    name = 'wind'\nmodel = 1", None),
        ("from sizes import *\nmodel = 1", None),
        ("def model():\n    global name", None),
        ("class Mine(Task): ...\nmodel = 1", None),
        ("name = 'no id'\nmodel = 1", None),
        ("", None),
    ],
)
def test_a_name_is_read_from_the_text_only_if_there_is_no_doubt(file, source, name):
    file.write_text(f"import keras\n{source}")
    assert stated_name(file) == name
