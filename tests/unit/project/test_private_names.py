"""Private names of Keras, TensorFlow, moto and psutil are used in one module for each library,
and nowhere else but in tests.
"""

import ast
import re
from dataclasses import dataclass, field
from functools import cache
from importlib import import_module

import pytest

from localcloud import moto_internals
from tests.helpers.project import ROOT

PACKAGES = ("benchmarks", "edgetrain", "examples", "lambdas", "localcloud", "stacks", "tools", "training_jobs")
#: A library's module in this project -> the modules of the library that only it may name.
HOMES = {
    "edgetrain/tasks/keras_internals.py": r"keras\.src\b",
    "edgetrain/tasks/tensorflow_internals.py": r"tensorflow\.(compiler|core|python|tools|lite\.(python|tools))\b",
    # The latter is a key of WSGI's environment.
    "localcloud/moto_internals.py": r"moto\.(?!mock_aws$|preserved_header_names$)\w",
    "localcloud/psutil_internals.py": r"psutil\._",
}
#: Names of the standard library, botocore and FlatBuffers.
OF_OTHERS = {"_asdict", "_exit", "_fields", "_replace", "_make_api_call", "_tab"}
PRIVATE = re.compile(r"_[a-z]\w*")


@dataclass
class Names:
    """The names that a source file imports, uses and defines."""

    #: Dotted names that it imports or reaches by attributes, and its strings.
    dotted: set[str] = field(default_factory=set)
    #: Private names after a dot, as a keyword, in `getattr` and its like, or as a key of `vars`.
    used: set[str] = field(default_factory=set)
    #: Its functions, parameters, variables, and attributes of `self`.
    defined: set[str] = field(default_factory=set)


def names_in(code: str) -> Names:
    names = Names()
    for node in ast.walk(ast.parse(code)):
        match node:
            case ast.Name(id=name, ctx=ast.Store()) | ast.FunctionDef(name=name) | ast.AsyncFunctionDef(name=name):
                names.defined.add(name)
            case ast.arg(arg=name) | ast.Attribute(value=ast.Name(id="self"), attr=name, ctx=ast.Store()):
                names.defined.add(name)
            case ast.Attribute(value=ast.Name(id="keras" | "tf" | "tensorflow" | "psutil" as library), attr=name):
                names.dotted.add(f"{'tensorflow' if library == 'tf' else library}.{name}")
                names.used.add(name)
            case (
                ast.Attribute(attr=name)
                | ast.keyword(arg=str(name))
                | ast.Call(func=ast.Name(id="getattr" | "hasattr" | "setattr"), args=[_, ast.Constant(str(name)), *_])
                | ast.Call(func=ast.Attribute(attr="object"), args=[_, ast.Constant(str(name)), *_])
                | ast.Subscript(
                    ast.Call(func=ast.Name(id="vars")) | ast.Attribute(attr="__dict__"), ast.Constant(str(name))
                )
            ):
                names.used.add(name)
            case ast.Constant(str(text)):
                names.dotted.add(text)
            case ast.Import(names=aliases):
                names.dotted.update(alias.name for alias in aliases)
            case ast.ImportFrom(module=module, names=aliases):
                names.dotted.update(f"{module}.{alias.name}" for alias in aliases)
    names.used = set(filter(PRIVATE.fullmatch, names.used))
    return names


@cache
def sources() -> dict[str, Names]:
    paths = [path.relative_to(ROOT) for package in PACKAGES for path in (ROOT / package).rglob("*.py")]
    ours = [path for path in paths if not {"tests", "cdk.out", ".localcloud", ".edgetrain"} & set(path.parts)]
    return {path.as_posix(): names_in((ROOT / path).read_text()) for path in ours}


@cache
def shared(package: str) -> set[str]:
    """Return the private names that a package's files may use of each other:
    its own, unless a library's module uses them, too.
    """
    files = {path: names for path, names in sources().items() if path.startswith(f"{package}/")}
    own = {name for path, names in files.items() if path not in HOMES for name in names.defined}
    return own - {name for path in files.keys() & HOMES for name in files[path].used}


def misplaced(path: str, names: Names) -> set[str]:
    """Return the private names of libraries that a file must not use."""
    forbidden = re.compile("|".join(pattern for home, pattern in HOMES.items() if home != path))
    found = set(filter(forbidden.match, names.dotted))
    if path in HOMES:
        return found
    return found | (names.used - names.defined - shared(path.partition("/")[0]) - OF_OTHERS)


def test_private_names_are_only_in_their_modules() -> None:
    assert HOMES.keys() <= sources().keys()
    found = {path: wrong for path, names in sources().items() if (wrong := misplaced(path, names))}
    assert found == {}, f"use them through {', '.join(HOMES)}"


@pytest.mark.parametrize(
    ("code", "name"),
    [
        ("from keras.src.backend import get_keras_mask", "keras.src.backend.get_keras_mask"),
        ("keras.src.backend.get_keras_mask(x)", "keras.src"),
        ("from tensorflow import python", "tensorflow.python"),
        ("import tensorflow.lite.python.util", "tensorflow.lite.python.util"),
        ("from moto.s3.models import FakeKey", "moto.s3.models.FakeKey"),
        ("import_module('moto.dynamodb.urls')", "moto.dynamodb.urls"),
        ("from psutil import _pslinux", "psutil._pslinux"),
        ("process._proc.create_time()", "_proc"),
        ("getattr(model, '_compile_loss', None)", "_compile_loss"),
        ("vars(layer)['_trainable'] = True", "_trainable"),
        ("expect(layer, _use_gate=False)", "_use_gate"),
    ],
)
def test_a_use_elsewhere_is_found(code: str, name: str) -> None:
    assert misplaced("edgetrain/tasks/new.py", names_in(code)) == {name}


def test_moto_has_every_name_that_is_imported_late() -> None:
    for module, names in moto_internals.NAMES.items():
        for name in names:
            assert getattr(moto_internals, name) is getattr(import_module(module), name)
    assert not hasattr(moto_internals, "ec2_backends")
