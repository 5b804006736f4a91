"""Convert a task's model as the exporter does, without a folder. Importing this module imports TensorFlow."""

from pathlib import Path

from edgetrain.tasks.export.keras_files import keras_model, write_keras_file
from edgetrain.tasks.export.onnx_files import write_onnx_file


def save_keras(task, spec, weights, frozen, path: Path) -> None:
    write_keras_file(path, keras_model(task, spec, weights, frozen), spec, frozen)


def save_onnx(task, spec, weights, frozen, path: Path) -> None:
    write_onnx_file(path, keras_model(task, spec, weights, frozen), spec, frozen)
