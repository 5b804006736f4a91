"""A change of a built-in task's files is deliberate, because sites have to approve a program that is built again."""

import hashlib

import pytest
import tensorflow as tf

from edgetrain import keys
from edgetrain.tasks.compiler import exporting
from edgetrain.tasks.compiler.specs import task_spec
from edgetrain.tasks.compiler.variables import weight_specs
from edgetrain.tasks.registry import get_task

pytestmark = pytest.mark.tensorflow

#: SHA-256 of program.tflite and, without the positions of the frozen model's weights and the range of
#: inputs, of task.json.
PROGRAMS = {
    ("digits", "cnn"): (
        "5119b0bb0d94bad992fe9a5982ac18d5e2f22ac94d4ce8848d7d580d237eda83",
        "b286ab30274361355ae44d4a68ca6aa57883c1644802cfb9cb8149c4525471bf",
    ),
    ("digits", "mlp"): (
        "e0d64025c540fa34b6761dc09fbcdbcf9ef55fc976d5bff3c8ec59f2383b07fd",
        "3bb97e90651aaff65d3a6b21df956b7a8a0b8d1135d1605f61e8a5bc2edef3f5",
    ),
    ("femnist", "cnn"): (
        "9ab431ff2a6d9da4ba0b01875351526a99a503b3d6d25259606aa76981a6f928",
        "f23675159783d15be9517357fab3d87c8a675e648fffda32e9f0fd1de83576da",
    ),
    ("femnist", "small"): (
        "28ab9ccda9cff76604440d1d222275e4eea1b8224e3b9690f163afe8943cbda8",
        "32d26f7f31e941f53da6aaf2682e9f789a7ac408d30b8a47c3196f1f9f16d17c",
    ),
    ("detection", "centrenet"): (
        "0e354cbc5f3dfceda5d703b4d21f4c5f7afef982426e239ae71a90c23b4d6e8b",
        "631dae269a13e50cd38d24ec4fe6434b5aee983ac89eff989fea724406612e5a",
    ),
    ("detection", "mobilenet"): (
        "654a5e929bc5703b23acdfc8b21b7b341d030d3fc1c0de5a287ef61952369bba",
        "1d398b9da4b24a292a71b077851683c1fb2bae622fe6b344ecde618ef2acdb94",
    ),
}


def sha256(body: bytes) -> str:
    return hashlib.sha256(body).hexdigest()


def without_range(spec):
    """Return a spec in format 1, without the range of its inputs, which only sites read."""
    assert spec.input_spec.range == (None if spec.kind == "detection" else (0.0, 1.0))
    return spec.with_input(range=None).model_copy(update={"format": 1})


@pytest.mark.parametrize(("task", "name"), PROGRAMS)
def test_a_program_keeps_its_bytes(task, name):
    chosen = get_task(task).with_model(name)
    model = exporting.seeded(chosen.models()[name], 7)
    spec = task_spec(chosen, name, weight_specs(model))
    # A program may name its converter's version, which says nothing about its graphs.
    program = exporting.export_program(model, spec).replace(tf.__version__.encode(), b"2.21.0")
    found = program, without_range(spec).model_dump_json(indent=2).encode()
    assert tuple(map(sha256, found)) == PROGRAMS[task, name]


def test_a_build_keeps_its_bytes(digits_program):
    assert digits_program.spec.plan, "what earlier versions did not have"
    others = without_range(digits_program.spec).model_copy(update={"plan": ()})
    assert (
        sha256((others.model_dump_json(indent=2) + "\n").encode())
        == "50da338d70cfb6301e5579ad963eb0f8c145705428d12200701a12719f5d03b5"
    )
    assert (
        sha256(digits_program.files[keys.TEMPLATE_FILE])
        == "a155655fc63c31bc9dfdc6a8b6f0efed2ed86a148469e3126f83af19df273371"
    )
