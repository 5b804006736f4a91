"""Tasks whose file only contains a Keras model."""

import numpy as np
import pytest

from edgetrain.errors import TaskInvalid, UsageError
from edgetrain.tasks.calls import load_examples
from edgetrain.tasks.compiler.building import build_program
from edgetrain.tasks.registry import get_task

pytestmark = pytest.mark.tensorflow

FUNCTION = """
def model():
    from keras import Sequential, layers

    return Sequential([layers.Input((4,)), layers.Dense(3)])
"""
VARIABLE = """
from keras import Sequential, layers

model = Sequential([layers.Input((4,)), layers.Dense(3)])
"""


@pytest.fixture(autouse=True)
def _own_cache(tmp_path_factory, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path_factory.mktemp("cache")))


@pytest.fixture
def task_of(tmp_path):
    """Return a function that loads the task in a file with this text."""

    def read(text, name="wind_speed.py"):
        path = tmp_path / name
        path.write_text(text)
        return get_task(str(path))

    return read


@pytest.mark.parametrize("text", [FUNCTION, VARIABLE, FUNCTION.replace("model", "network") + "\nmodel = network\n"])
def test_a_model_is_a_whole_task(task_of, text):
    task = task_of(text)
    assert (task.name, task.title, task.x.shape, task.labels) == ("wind_speed", "Wind speed", (4,), ("0", "1", "2"))
    assert (task.kind, task.loss, task.metrics) == ("classification", "softmax_cross_entropy", ("accuracy",))
    first = build_program(task)
    second = build_program(task_of(text))
    assert (first.task, first.spec.parameters) == ("wind_speed", 15)
    assert first.program_id == second.program_id, "its first weights are always the same"


def test_a_model_that_is_there_already_keeps_its_weights(task_of):
    task = task_of(
        "import numpy as np\n" + VARIABLE + "\nmodel.set_weights([model.get_weights()[0], np.arange(1, 4)])\n"
    )
    build = task.models()["model"]
    trained = build()
    trained.set_weights([np.zeros((4, 3)), np.zeros(3)])
    assert build().get_weights()[1].tolist() == [1, 2, 3]


def test_the_files_settings_are_used(task_of):
    task = task_of(FUNCTION + '\nlabels = ["a", "b", "c"]\nname = "wind"\npreprocessing = {"unit": "m/s"}\nx = 3\n')
    assert (task.name, task.title, task.labels) == ("wind", "Wind", ("a", "b", "c"))
    assert (task.preprocessing, task.x.shape) == ({"unit": "m/s"}, (4,))


@pytest.mark.parametrize(
    ("layer", "more", "learned"),
    [
        ("layers.Dense(1)", "", ("regression", ("label",), "mean_squared_error")),
        ('layers.Dense(1, activation="sigmoid")', "", ("classification", ("0", "1"), "binary_crossentropy")),
        ("layers.Dense(2)", 'loss = "mae"', ("regression", ("0", "1"), "mae")),
        ("layers.Dense(3)", 'kind = "multilabel"', ("multilabel", ("0", "1", "2"), "binary_crossentropy")),
        ("layers.Dense(1)", 'loss = "binary_crossentropy"', ("classification", ("0", "1"), "binary_crossentropy")),
    ],
)
def test_the_output_determines_the_kind_of_task(task_of, layer, more, learned):
    task = task_of(FUNCTION.replace("layers.Dense(3)", layer) + more)
    assert (task.kind, task.labels, task.loss) == learned


def test_a_compiled_model_brings_its_loss(task_of):
    task = task_of(VARIABLE + '\nmodel.compile("adam", "mse")\n')
    assert (task.kind, task.loss) == ("regression", "mean_squared_error")


TWO_OUTPUTS = """
from keras import Input, Model, layers

x = Input((4,))
model = Model(x, [layers.Dense(1, name="rent")(x), layers.Dense(2, name="place")(x)])
"""


def test_several_outputs_are_numbers_in_a_row(task_of):
    task = task_of(TWO_OUTPUTS)
    assert (task.kind, task.labels) == ("regression", ("rent", "place_0", "place_1"))
    spec = build_program(task).spec
    assert (spec.y[0].shape, spec.parameters) == ((3,), 4 * 3 + 3)


@pytest.mark.parametrize(
    ("losses", "kind", "wanted"),
    [
        ('"mae"', "regression", 1 + 2.5),
        ('["mse", "mae"]', "regression", 1 + 2.5),
        ('{"place": "mse"}', "regression", 6.5),
        ('"hinge"', "multilabel", 2),
    ],
)
def test_the_loss_of_several_outputs_is_the_sum_of_theirs(task_of, losses, kind, wanted):
    task = task_of(TWO_OUTPUTS + f'model.compile("sgd", {losses})')
    assert (task.kind, float(task.loss(np.float32([[1, 2, 3]]), np.zeros((1, 3), np.float32))[0])) == (kind, wanted)


def test_each_step_can_have_a_class(task_of):
    task = task_of(FUNCTION.replace("(4,)", "(50, 4)"))
    assert (task.y[0].shape, task.labels) == ((50,), ("0", "1", "2"))


def test_numbers_that_travel_are_counted(task_of):
    layer = "layers.Dense(5, trainable=False), layers.BatchNormalization(), layers.Dense(3)"
    shapes = task_of(FUNCTION.replace("layers.Dense(3)", layer)).shapes
    assert (shapes.sent, shapes.frozen) == (4 * 5 + 5 * 3 + 3, 4 * 5 + 5)


def test_a_model_is_built_from_what_the_file_reads_now(task_of, tmp_path):
    for width in (4, 6):
        np.save(tmp_path / "size.npy", width)
        assert task_of(
            "import numpy as np\n" + FUNCTION.replace("(4,)", f"(int(np.load('{tmp_path}/size.npy')),)")
        ).x.shape == (width,)


@pytest.mark.parametrize(
    ("returned", "sizes"),
    [
        ("np.ones((12, 4)), np.arange(12) % 3", (11, 1)),
        ('np.ones((12, 4)), np.array(["0", "1"] * 6)', (11, 1)),
        ("(np.ones((6, 4)), np.zeros(6)), (np.ones((3, 4)), np.zeros(3))", (6, 3)),
    ],
)
def test_load_returns_arrays(task_of, returned, sizes):
    data = load_examples(task_of(f"{FUNCTION}\nimport numpy as np\n\ndef load():\n    return {returned}\n"))
    assert (len(data.y), len(data.test_y)) == (len(data.x), len(data.test_x)) == sizes
    assert (data.x.dtype, data.y.dtype) == (np.float32, np.int32)


def test_without_load_the_data_are_the_clients(task_of):
    with pytest.raises(UsageError, match="task wind_speed has no data of its own: import some with `--csv DIR`"):
        load_examples(task_of(FUNCTION))


@pytest.mark.parametrize(
    ("text", "sentence"),
    [
        (FUNCTION.replace("layers.Dense(3)", "layers.Dense(x)"), ", line 5: the model cannot be built: NameError"),
        (FUNCTION.replace("layers.Input((4,)), ", ""), "expected `keras.layers.Input"),
        (FUNCTION.replace("(4,)", "(None, 4)"), r"has the shape \(None, 4\), .*: expected that size in place of None"),
        ("def model():\n    return 3\n", "the model is int: expected a Keras model"),
        ("model = 3\n", "does not define a task: expected one class .*, or a function `model`"),
        (FUNCTION + "\nlabels = 3\n", "labels is 3: expected a tuple of strings"),
        (FUNCTION + "\nname = 'digits'\n", "name is 'digits', which is a task of Edgetrain"),
        (FUNCTION + "\ndef load():\n    return 3\n", "load returns int: expected Examples"),
    ],
)
def test_a_file_that_is_wrong_is_refused_in_one_sentence(task_of, tmp_path, text, sentence):
    with pytest.raises(TaskInvalid, match=f"^{tmp_path}/wind_speed.py.*{sentence}"):
        load_examples(task_of(text))
