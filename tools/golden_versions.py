"""Write small published versions for the web app's tests."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np
import tensorflow as tf

from edgetrain import keys
from edgetrain.contracts import TaskSpec
from edgetrain.inputs import Sound, Windows
from edgetrain.inputs.tables.columns import Category, Columns, Date, Number
from edgetrain.models.inference.made_up_inputs import make_self_test
from edgetrain.models.runtime.frozen_model import LOGITS
from edgetrain.tasks.compiler.converting import frozen_program_of
from edgetrain.tasks.compiler.freezing import INPUT, NUMBERS, PROBABILITIES
from tools.golden import FOLDER
from tools.golden_predictions import spec_of

SOUND = Sound(window=8_000, hop=4_000)
LOG = Windows(channels=("ax", "<i>az</i>", "gx"), rate=20, length=20, hop=10, max_gap=15)
METER = Windows(channels=("kwh",), rate=1 / 3600, length=24, hop=5, ahead=2, has_calendar=True)


def write(folder: Path = FOLDER) -> None:
    """Write linear models with random weights. Some names are markup or formulas, which have to stay text."""
    draws = np.random.default_rng(48)
    columns = Columns(
        Number("Heat", mean=70.0, unit="°C"),
        Category("Line", ["A", "B", "<i>C</i>"]),
        Number("Age", mean=7.0, gaps=True),
        Date("Serviced", ["weekday", "year"], mean=24.0, day_first=True),
    )
    pumps = spec_of((columns.width,), ("fine", "<b>worn</b>", "=broken"), table_columns=columns.to_json())
    of_logs: dict[str, Any] = {"input_kind": LOG.to_json()}
    of_meter: dict[str, Any] = {"input_kind": METER.to_json()}
    of_sound: dict[str, Any] = {"input_kind": SOUND.to_json()}
    for task, title, spec, scale in (
        ("pumps", "Failures of pumps", pumps, 0.02),
        ("activity", "What a person does", spec_of((12, 2), ("walk", "sit", "climb"), steps=(12,)), 1.0),
        ("prices", "Prices of flats", spec_of((3,), ("rent", "price"), "regression"), 100.0),
        ("surfaces", "Surfaces, in colour", spec_of((8, 12, 3), ("wood", "stone", "fur")), 0.0005),
        (
            "shades",
            "Surfaces, in grey",
            spec_of((8, 12, 1), ("wood", "stone", "fur"), "multilabel", x_range=[0, 255]),
            0.001,
        ),
        ("moves", "How a person moves", spec_of(LOG.shape, ("walk", "sit", "climb"), **of_logs), 0.3),
        ("speeds", "How fast a person moves", spec_of(LOG.shape, ("speed",), "regression", **of_logs), 0.3),
        ("tones", "The pitch of a tone", spec_of(SOUND.shape, ("low", "<b>high</b>"), **of_sound), 0.0),
        ("usage", "The use of electricity", spec_of(METER.shape, ("kwh",), "regression", **of_meter), 0.01),
    ):
        weights = draws.normal(0, scale, (spec.x.size, int(np.prod(spec.steps)) * len(spec.labels)))
        model = _frozen(spec, weights.astype(np.float32))
        test = make_self_test(model, spec)
        if test is None:
            raise ValueError(f"the answers of {task} are not finite")
        described = spec.model_copy(update={"task": task, "title": title}).model_dump_json().encode()
        (version := folder / "versions" / task).mkdir(parents=True, exist_ok=True)
        files = {version / keys.MODEL_FILE: model, version / keys.SPEC_FILE: described}
        is_current = all(file.exists() and file.read_bytes() == body for file, body in files.items())
        # The self-test's last digits depend on the CPU, so it is only written with its model.
        if not is_current or not (version / keys.SELF_TEST_FILE).exists():
            for file, body in {**files, version / keys.SELF_TEST_FILE: test}.items():
                file.write_bytes(body)


def _measure_tones(sound: Any) -> Any:
    """Return the energies at 400 and 1,500 Hz as logits, which are both 0 for silence."""
    angles = 2 * np.pi * np.outer(np.arange(160), [400, 1_500]) / SOUND.rate
    frames = tf.reshape(sound, [-1, len(angles)])
    real, imaginary = (frames @ (wave(angles) / 20).astype(np.float32) for wave in (np.cos, np.sin))
    return tf.nn.relu(tf.reduce_mean(real * real + imaginary * imaginary, 0, keepdims=True) - 0.01)


def _frozen(spec: TaskSpec, weights: Any) -> bytes:
    ending = tf.sigmoid if spec.kind == "multilabel" else tf.nn.softmax
    outputs: dict[str, Callable[[Any], Any]] = {NUMBERS if spec.kind == "regression" else LOGITS: tf.identity}
    if spec.kind != "regression":
        outputs = {PROBABILITIES: ending, **outputs}

    def answer(example: Any) -> list[Any]:
        if spec.x.shape == SOUND.shape:
            raw = _measure_tones(example)
        else:
            raw = tf.reshape(tf.reshape(example, [1, -1]) @ weights, [1, *spec.steps, -1])
        return [tf.identity(output(raw), name) for name, output in outputs.items()]

    wanted = tf.TensorSpec([1, *spec.x.shape], tf.float32, name=INPUT)
    graph = tf.function(answer, input_signature=[wanted], autograph=False).get_concrete_function().graph
    return frozen_program_of(graph, [INPUT], [*outputs])
