"""The fixed features of a window, beside SciPy."""

import numpy as np
import pytest

from edgetrain import backbones
from edgetrain.errors import TaskInvalid

pytestmark = pytest.mark.tensorflow


def test_statistics_and_spectra_are_those_of_scipy():
    from scipy import signal, stats

    x = np.random.default_rng(0).gamma(2, size=(192, 2))
    features = np.asarray(backbones.motion(192, [5e-9, -7], [1e-9, 100])((x * [1e-9, 100] + [5e-9, -7])[None]))[0]
    kurtosis = np.log(stats.kurtosis(x, fisher=False) + 1) - 1.4
    expected = np.r_[x.mean(0), np.log(x.var(0)) / 4 + 0.5, stats.skew(x), kurtosis, np.corrcoef(x.T)[0, 1]]
    np.testing.assert_allclose(features[:9], expected, atol=1e-3)
    power = signal.welch(x[:, 0] - x[:, 0].mean(), nperseg=128, detrend=False, scaling="spectrum")[1]
    np.testing.assert_allclose(features[9:12], np.log(power[1:4] / 8 + 1e-5) / 4 + 2, atol=1e-3)


def test_trends_add_the_last_sample_and_the_rise_of_numpys_line():
    x = np.random.default_rng(0).normal(size=(1, 30, 2))
    usual, more = (np.asarray(backbones.motion(30, [0, 0], [1, 1], trends=size)(x))[0] for size in (0, 4))
    expected = np.r_[usual, x[0, -1], 4 * np.polyfit(np.linspace(0, 1, 30), x[0], 1)[0]]
    np.testing.assert_allclose(more[: len(expected)], expected, atol=1e-4)


@pytest.mark.parametrize(("length", "channels"), [(8, 1), (129, 3), (4096, 64)])
def test_features_stay_small_for_still_sensors_and_glitches(length, channels):
    x = np.zeros((2, length, channels), np.float32)
    network = backbones.motion(length, [0] * channels, [1] * channels)
    x[1, 3] = 1e18
    assert np.abs(network(x)).max() < 100
    assert not network.trainable_weights


@pytest.mark.filterwarnings("ignore::FutureWarning", "ignore::DeprecationWarning")  # the converter's
def test_onnx_computes_the_features_and_the_gelu_that_whisper_needs(tmp_path):
    from keras import Sequential, layers

    from edgetrain.contracts import TensorSpec
    from edgetrain.models.inference.onnx_model import load_onnx_runtime
    from edgetrain.tasks.export.onnx_files import export_graph

    model = Sequential(
        [layers.Input((16, 2)), backbones.motion(16, [0, 0], [1, 1], trends=1), layers.Activation("gelu")]
    )
    export_graph(model, TensorSpec(name="x", shape=(16, 2)), file := tmp_path / "model.onnx")
    x = np.random.default_rng(0).normal(size=(3, 16, 2)).astype(np.float32)
    np.testing.assert_allclose(
        load_onnx_runtime().InferenceSession(file).run(None, {"input": x})[0], model(x), atol=1e-4
    )


def test_a_window_that_is_too_short_for_a_kernel_is_refused():
    with pytest.raises(TaskInvalid, match="windows of 3 samples: expected at least 4"):
        backbones.motion(3, [0], [1])
    assert backbones.motion(4, [0], [1]).input_shape == (None, 4, 1)
