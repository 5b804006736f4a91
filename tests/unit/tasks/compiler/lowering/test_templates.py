"""Templates of frozen models: with any weights, their outputs equal those of Keras and of the training program."""

from functools import cache

import numpy as np
import pytest
import skimage.data
import tensorflow as tf

from edgetrain import keys
from edgetrain.errors import ProgramInvalid
from edgetrain.federated.templates import fill_template
from edgetrain.models.detection.centres import NO_CENTRE, detector_of, read_answer
from edgetrain.models.runtime import signatures
from edgetrain.models.runtime.detector import Detector
from edgetrain.tasks.compiler import exporting, templates, variables
from edgetrain.tasks.compiler.freezing import freeze
from edgetrain.tasks.compiler.specs import task_spec
from edgetrain.tasks.registry import get_task
from tests.helpers.models.centres import detector
from tests.helpers.models.networks import BATCH, NETWORKS, exported
from tests.helpers.models.templates import answers, filled

pytestmark = pytest.mark.tensorflow


@pytest.mark.parametrize("network", NETWORKS)
def test_a_filled_template_is_the_model(network):
    made = exported(network)
    before = made.weights
    template = templates.template_of(made.model, made.spec)
    for name, array in made.weights.items():
        np.testing.assert_array_equal(array, before[name], err_msg="the model keeps its weights")
    x = np.random.default_rng(4).standard_normal((BATCH, *made.spec.x.shape)).astype(np.float32)
    program = filled(template, made.spec, before)
    assert len(program) == len(template.body) + 4 * made.spec.parameters
    found = answers(program, x)["logits"]
    np.testing.assert_allclose(found, made.model(x), rtol=1e-4, atol=1e-5)
    infer = made.run(signatures.INFER, before, x=x)[signatures.LOGITS]
    np.testing.assert_allclose(found, infer, rtol=1e-4, atol=1e-5)


@pytest.mark.parametrize("network", ["digits-cnn", "rescaled"])
def test_a_template_knows_nothing_of_the_weights_it_was_cut_from(network, monkeypatch):
    made = exported(network)
    first = templates.template_of(made.model, made.spec)
    monkeypatch.setattr(templates, "SEED", 99)
    assert templates.template_of(made.model, made.spec) == first


def test_a_detectors_answers_are_its_centres():
    made = detector()
    x = np.random.default_rng(4).standard_normal((3, *made.spec.x.shape)).astype(np.float32)
    found = answers(filled(templates.template_of(made.model, made.spec), made.spec, made.weights), x)
    for i, answer in enumerate(made.model(x).numpy()):
        for name, wanted in read_answer(answer).items():
            np.testing.assert_allclose(found[name][i], wanted, rtol=1e-4, atol=1e-4, err_msg=name)


def test_a_detectors_frozen_graph_survives_the_usual_quantisation(tmp_path):
    made = detector()
    frozen = freeze(made.model, made.spec)
    (tmp_path / "graph.pb").write_bytes(frozen.graph)
    x = np.random.default_rng(4).standard_normal((20, *made.spec.x.shape)).astype(np.float32)
    converter = tf.compat.v1.lite.TFLiteConverter.from_frozen_graph(
        str(tmp_path / "graph.pb"), ["input"], ["boxes", "logits"]
    )
    converter.optimizations = [tf.lite.Optimize.DEFAULT]
    converter.representative_dataset = lambda: ([example[None]] for example in x)
    converter.target_spec.supported_ops = [tf.lite.OpsSet.TFLITE_BUILTINS_INT8]
    found, wanted = (answers(program, x) for program in (converter.convert(), frozen.program))
    is_centre, was_centre = (outputs["logits"] > NO_CENTRE / 2 for outputs in (found, wanted))
    assert is_centre[was_centre].mean() > 0.9
    assert is_centre[~was_centre].mean() < 0.1
    both = is_centre & was_centre
    np.testing.assert_allclose(found["logits"][both], wanted["logits"][both], atol=0.3)
    np.testing.assert_allclose(found["boxes"], wanted["boxes"], atol=0.3)


@cache
def centrenet():
    """Return the `detection` task, with weights that detect objects everywhere."""
    task = get_task("detection")
    model = exporting.seeded(task.models()["centrenet"], 3)
    answer = model.get_layer("answer")
    answer.bias.assign(np.random.default_rng(1).normal(0, 1, answer.bias.shape))
    return model, task_spec(task, "centrenet", variables.weight_specs(model))


def test_the_detector_equals_one_that_tensorflow_froze(tmp_path):
    model, spec = centrenet()
    template = templates.template_of(model, spec)
    programs = {
        "filled": filled(template, spec, variables.program_weights(model)),
        "frozen": freeze(model, spec).program,
    }
    found = {}
    for name, program in programs.items():
        folder = tmp_path / name
        folder.mkdir()
        (folder / keys.MODEL_FILE).write_bytes(program)
        (folder / keys.DETECTOR_FILE).write_text(detector_of(spec, model.output_shape[1]).model_dump_json())
        found[name] = Detector(folder).detect(skimage.data.astronaut())
    assert len(found["filled"]) > 5
    for one, other in zip(found["filled"], found["frozen"], strict=True):
        assert one.label == other.label
        assert one.score == pytest.approx(other.score, abs=1e-4)
        assert (one.xmin, one.ymin, one.xmax, one.ymax) == pytest.approx(
            (other.xmin, other.ymin, other.xmax, other.ymax), abs=1e-3
        )


# --- models without a template -------------------------------------------------------------------------------


@pytest.mark.parametrize("network", ["relus-alone", "rescaled"])
def test_weights_that_the_converter_multiplies_are_seen(network, monkeypatch):
    """`freeze` may combine the numbers of two layers for its own use."""
    monkeypatch.setattr(templates, "freeze", lambda model, spec, *, apart: freeze(model, spec))
    with pytest.raises(ProgramInvalid, match=r"weight \w+/bias is in 0 constants of the frozen model: expected one"):
        templates.template_of(exported(network).model, exported(network).spec)


def test_a_template_that_answers_otherwise_is_refused(monkeypatch):
    made = exported("digits-mlp")
    lost = made.spec.weights[0].name
    lossy = lambda template, spec, weights: fill_template(template, spec, {**weights, lost: 0 * weights[lost]})  # noqa: E731
    monkeypatch.setattr(templates, "fill_template", lossy)
    with pytest.raises(ProgramInvalid, match="the frozen model: logits differs from Keras's result by"):
        templates.template_of(made.model, made.spec)
