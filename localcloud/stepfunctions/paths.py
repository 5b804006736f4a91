"""JSONPath as Step Functions implements it: compiled once, then applied to a state's data or its context (`$$`).

Existing libraries differ from Step Functions in important details: jsonpath-ng wraps a scalar in a list before it
indexes it, so that `$.a[0]` of `{"a": 7}` is 7, and supports neither `=~` nor `in`.

A path of names and single indexes is *definite*: it has one value or fails.
Any other path (`*`, `..`, slices, filters, several indexes) returns a list of matches, which may be empty.

`path_syntax.py` parses a path into *segments*, one for each step down: `$.a[0]` has `Name("a")` and `Index(0)`. This
module applies them to JSON values, which it calls *nodes*. States read with `Path.find`, and store their result at
their ResultPath with `Path.put`. The *context* is the object that describes the execution.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field
from functools import lru_cache
from typing import Any

from localcloud.stepfunctions.documents import to_text
from localcloud.stepfunctions.failures import RESULT_PATH_MATCH_FAILURE, EvaluationFailed, PathNotFound
from localcloud.stepfunctions.path_syntax import (
    Descend,
    Filter,
    Index,
    Indexes,
    Name,
    PathParser,
    Segment,
    Slice,
    Wildcard,
)
from localcloud.stepfunctions.scanning import SyntaxProblem


@dataclass(frozen=True)
class Path:
    """A compiled path. `text` is the original text, and `of_context` says whether that begins with `$$`."""

    text: str
    of_context: bool
    segments: tuple[Segment, ...]
    #: Whether the path has at most one value.
    definite: bool = field(init=False)

    def __post_init__(self) -> None:
        # The class is frozen, so a plain assignment would raise.
        object.__setattr__(self, "definite", all(isinstance(segment, Name | Index) for segment in self.segments))

    @property
    def is_reference(self) -> bool:
        """Return True for a Reference Path, which has only names and non-negative indexes."""
        return all(
            isinstance(segment, Name) or (isinstance(segment, Index) and segment.index >= 0)
            for segment in self.segments
        )

    def find(self, data: Any, context: Any) -> Any:
        """Return the value, or the list of matches.

        Raises:
            PathNotFound: the path is definite and has no value.
        """
        node = context if self.of_context else data
        if self.definite:
            return _follow(node, self.segments)
        nodes: Iterator[Any] = iter((node,))
        for segment in self.segments:
            nodes = _each(nodes, segment, data)
        return list(nodes)

    def put(self, document: Any, value: Any) -> Any:
        """Return `document` with `value` at this Reference Path. Missing fields are created.

        Raises:
            EvaluationFailed: States.ResultPathMatchFailure, if the document has an incompatible structure.
        """
        return _placed(document, self.segments, value, self.text)


def _follow(node: Any, segments: tuple[Segment, ...]) -> Any:
    """Return the value at the end of a definite path's segments, or raise `PathNotFound`."""
    for segment in segments:
        try:
            if type(segment) is Name:
                node = node[segment.name] if type(node) is dict else _missing(segment)
            else:
                node = node[segment.index] if type(node) is list else _missing(segment)  # type: ignore[union-attr]
        except KeyError, IndexError:
            _missing(segment)
    return node


def _missing(segment: Segment) -> Any:
    """Raise `PathNotFound`. It is a function so that a conditional expression can raise."""
    raise PathNotFound(str(segment))


def _each(nodes: Iterator[Any], segment: Segment, root: Any) -> Iterator[Any]:
    """Yield the matches of `segment` in every node. `root` is the state's data, to which `$` in a filter refers."""
    for node in nodes:
        match segment:
            case Name() | Index():
                try:
                    yield _follow(node, (segment,))
                except PathNotFound:
                    continue
            case Wildcard():
                yield from _children(node)
            case Indexes(indexes):
                if isinstance(node, list):
                    yield from (node[index] for index in indexes if -len(node) <= index < len(node))
            case Slice(start, end):
                if isinstance(node, list):
                    yield from node[start:end]
            case Filter(condition):
                if isinstance(node, list):
                    yield from (element for element in node if condition.holds(element, root))
                elif isinstance(node, dict) and condition.holds(node, root):
                    # On an object, a filter tests the object itself, not its fields.
                    yield node
            case Descend(inner):
                # `..` applies the segment after it at every depth.
                for below in _and_below(node):
                    yield from _each(iter((below,)), inner, root)


def _children(node: Any) -> Iterator[Any]:
    if isinstance(node, dict):
        yield from node.values()
    elif isinstance(node, list):
        yield from node


def _and_below(node: Any) -> Iterator[Any]:
    """List the node and all of its descendants, parents first. Uses a stack, because data may be nested deeply."""
    stack = [node]
    while stack:
        current = stack.pop()
        yield current
        stack.extend(reversed(list(_children(current))))


def _placed(document: Any, segments: tuple[Segment, ...], value: Any, text: str) -> Any:
    """Return a copy of `document` with `value` at the path, whose `text` is for messages.

    States share the original, so it is not changed: only the objects and arrays along the path are copied. A missing
    field is created, but an array's element has to exist.
    """
    if not segments:
        return value
    segment = segments[0]
    rest = segments[1:]
    if isinstance(segment, Name):
        if not isinstance(document, dict):
            raise _mismatch(text, document)
        return {**document, segment.name: _placed(document.get(segment.name, {}), rest, value, text)}
    if not (isinstance(segment, Index) and isinstance(document, list) and 0 <= segment.index < len(document)):
        raise _mismatch(text, document)
    index = segment.index
    return [*document[:index], _placed(document[index], rest, value, text), *document[index + 1 :]]


def _mismatch(text: str, document: Any) -> EvaluationFailed:
    return EvaluationFailed(
        RESULT_PATH_MATCH_FAILURE, f"Unable to apply the ResultPath '{text}' to the input '{to_text(document)}'."
    )


@lru_cache(maxsize=4096)
def compile_path(text: str) -> Path:
    """Parse a path.

    Raises:
        SyntaxProblem: the path is invalid, or uses unsupported features (functions, several names in one bracket).
    """
    parser = PathParser(text)
    path = parse_path(parser)
    if not parser.at_end:
        raise SyntaxProblem(f"unexpected '{text[parser.position :]}' in path '{text}'")
    return path


def parse_path(parser: PathParser) -> Path:
    """Parse the path at the parser's position, and stop after it.

    This is also for a path within a longer text, such as an argument of an intrinsic function.

    Raises:
        SyntaxProblem: as in `compile_path`.
    """
    start = parser.position
    of_context, segments = parser.path()
    return Path(parser.text[start : parser.position], of_context, segments)
