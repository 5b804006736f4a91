"""Load botocore's service models, and validate requests against them with AWS's error messages.

A *service model* describes an AWS API. It has a *shape* for each request and each of its members: a type, and limits
such as a length or a pattern. The embedded cloud's Step Functions and its SageMaker training jobs call `check` on
requests, so that they refuse what AWS would refuse. The cloud's own boto3 clients share `model_loader`, and moto also
reads its models with `LeanFiles`, which saves memory.
"""

import gzip
import json
import re
import sys
from collections.abc import Iterator, Mapping
from functools import cache, lru_cache
from pathlib import Path
from typing import Any, Final

from botocore.loaders import JSONFileLoader, Loader, create_loader
from botocore.model import ServiceModel

from localcloud.json_api import invalid

#: Types of the model -> Python types in a parsed JSON request. There, a blob is base64 text, and a timestamp is a
#: number.
TYPES: Final[dict[str, tuple[type, ...]]] = {
    "string": (str,),
    "blob": (str,),
    "integer": (int,),
    "long": (int,),
    "float": (int, float),
    "double": (int, float),
    "timestamp": (int, float),
    "boolean": (bool,),
    "structure": (dict,),
    "map": (dict,),
    "list": (list,),
}


class LeanFiles(JSONFileLoader):
    """Reads botocore's files without their documentation, and shares equal texts, which halves their memory."""

    def load_file(self, file_path: str) -> Any:
        """Parse `file_path` plus `.json` or `.json.gz`. Return None if neither file exists."""
        for suffix, decode in ((".json", bytes), (".json.gz", gzip.decompress)):
            if (path := Path(file_path + suffix)).is_file():
                return json.loads(decode(path.read_bytes()), object_pairs_hook=_lean)
        return None


def _lean(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    """Return a JSON object with its documentation emptied and its texts interned.

    The key `documentation` stays, because botocore requires it in places. An API's member of that name is an object,
    not a text, and so is not emptied.
    """
    lean = {}
    for name, value in pairs:
        if not isinstance(value, str):
            lean[name] = value
        elif name == "documentation":
            lean[name] = ""
        else:
            lean[name] = sys.intern(value)
    return lean


@cache
def model_loader() -> Loader:
    """Return the loader that all clients of this process share, so that each service's model is parsed once."""
    loader = create_loader()
    loader.file_loader = LeanFiles()
    return loader


@lru_cache(maxsize=16)
def service_model(service: str) -> Any:
    """Return botocore's model of a service."""
    return ServiceModel(model_loader().load_service_model(service, "service-2"), service)


def check(service: str, operation: str, parameters: Mapping[str, Any]) -> None:
    """Reject a request whose parameters do not match the service's model.

    Raises:
        Refused: ValidationException, which lists all problems.
    """
    problems = list(_problems(service_model(service).operation_model(operation).input_shape, parameters, ""))
    if problems:
        noun = "errors" if len(problems) > 1 else "error"
        raise invalid(f"{len(problems)} validation {noun} detected: {'; '.join(problems)}")


def _problems(shape: Any, value: Any, path: str) -> Iterator[str]:
    """Yield a message for each way in which `value` or a part of it violates `shape`. `path` names it in messages."""
    if not _has_type(shape.type_name, value):
        yield f"Value at '{path}' failed to satisfy constraint: Member must be a {shape.type_name}"
        return
    # The model marks some members as sensitive, and their values stay out of the message.
    shown = "" if shape.metadata.get("sensitive") else _shown(value)
    yield from (f"Value {shown}at '{path}' failed to satisfy constraint: {limit}" for limit in _limits(shape, value))
    if shape.type_name == "structure":
        for name in shape.required_members:
            if value.get(name) is None:
                yield f"Value null at '{_join(path, name)}' failed to satisfy constraint: Member must not be null"
        for name, member in shape.members.items():
            if value.get(name) is not None:
                yield from _problems(member, value[name], _join(path, name))
    elif shape.type_name == "list":
        for number, element in enumerate(value, 1):
            yield from _problems(shape.member, element, f"{path}.{number}.member")
    elif shape.type_name == "map":
        for name, entry in value.items():
            yield from _problems(shape.value, entry, f"{path}.{name}.member")


def _has_type(name: str, value: Any) -> bool:
    # In Python, a boolean is also an integer. It must count as a boolean, and as nothing else.
    return isinstance(value, TYPES[name]) and (name == "boolean") == isinstance(value, bool)


def _limits(shape: Any, value: Any) -> Iterator[str]:
    """Yield the limits of a shape that a value violates. `min` and `max` bound a number, or else a length."""
    limits = shape.metadata
    is_number = isinstance(value, int | float)
    size = value if is_number else len(value)
    what = "value" if is_number else "length"
    if "min" in limits and size < limits["min"]:
        yield f"Member must have {what} greater than or equal to {limits['min']}"
    if "max" in limits and size > limits["max"]:
        yield f"Member must have {what} less than or equal to {limits['max']}"
    if "enum" in limits and value not in limits["enum"]:
        yield f"Member must satisfy enum value set: [{', '.join(limits['enum'])}]"
    if "pattern" in limits and not _matches(limits["pattern"], value):
        yield f"Member must satisfy regular expression pattern: {limits['pattern']}"


def _matches(pattern: str, value: str) -> bool:
    """Return whether the pattern matches the whole value.

    A pattern that Python cannot compile, such as one with Unicode classes, accepts every value.
    """
    try:
        return re.fullmatch(pattern, value, re.DOTALL) is not None
    except re.error:
        return True


def _shown(value: Any) -> str:
    """Return a value in quotes and with a space after it, for a message; nothing for a list or an object."""
    return f"'{value}' " if isinstance(value, str | int | float) else ""


def _join(path: str, name: str) -> str:
    """Return the path of a member as AWS's messages show it."""
    name = name[:1].lower() + name[1:]
    return f"{path}.{name}" if path else name
