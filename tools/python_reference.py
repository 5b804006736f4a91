"""Write docs/reference/python.md from the signatures and docstrings of the Python API.

The source is read, not imported, so this needs neither TensorFlow nor the CDK.
"""

import ast
import re
from collections.abc import Iterable, Iterator
from itertools import takewhile
from pathlib import Path
from typing import Any, Final

import griffe

ROOT: Final = Path(__file__).parents[1]
PAGE: Final = ROOT / "docs" / "reference" / "python.md"
#: A longer signature gets one line for each parameter.
WIDTH: Final = 100
HEAD: Final = """\
# Python reference

[Python and simulation](../python.md) is the introduction. \
`edgetrain.errors` has [the errors](errors.md), and `edgetrain.contracts` the \
types of records, such as [a run's input](run-input.md). `make generate` writes this page from the docstrings."""
#: The names below `edgetrain`, by the heading of their section.
SECTIONS: Final = {
    "Simulate": "partition datasets.load datasets.Dataset simulate Result CoefficientTable read_coefficients "
    "predict Predictions models.inference.explanations.Explanation evaluate export encode "
    "encode_columns RunOptions DataOptions",
    "Deployments": "connect up down Deployment Run Training",
    "Parts of a deployment": "sdk.models.public.Models sdk.privacy.public.Privacy sdk.fleet.public.Devices "
    "sdk.sites.public.Sites sdk.schedules.public.Schedules "
    "sdk.users.public.Users sdk.feedback.public.Feedback sdk.feedback.public.CorrectedImage sdk.cloud.web.Web",
    "A data owner's site": "new_site open_site Site",
    "A device": "Device confirm_device forget_device_training",
    "Detection": "LocalDetector draw generate_scene",
    "Tasks and data": "Task get_task new_task update_task from_flower Examples TensorSpec ClientSettings "
    "PhotographDetection LargePhotographDetection Dinov2Detection Linear Trees Regression "
    "backbones inputs tables ClientSource ClientPart",
    "The constructs": "cdk.FederatedTraining cdk.Site",
}
KINDS: Final = griffe.DocstringSectionKind
#: An object, or a name that imports one.
Named = griffe.Object | griffe.Alias


def write() -> None:
    """Write the page."""
    PAGE.write_text(page(), encoding="utf-8")


def page() -> str:
    """Return the page as it should be."""
    package = griffe.load("edgetrain", search_paths=[ROOT], allow_inspection=False)
    names = {title: [f"edgetrain.{name}" for name in listed.split()] for title, listed in SECTIONS.items()}
    parts = [HEAD, "\n".join(f"- **{title}**: {', '.join(map(_link, paths))}" for title, paths in names.items())]
    for title, paths in names.items():
        parts.append(f"## {title}")
        for path in paths:
            parts.extend(entry(package[path.partition(".")[2]], path))
    return "\n\n".join(parts) + "\n"


def entry(named: Named, path: str, level: int = 3) -> Iterator[str]:
    """Yield the paragraphs about a function, a class or a module, and about its public members."""
    found = _target(named)
    yield f"{'#' * level} `{path}`"
    called = found if isinstance(found, griffe.Function) else _constructor(found)
    if called is not None:
        yield f"```py\n{_signature(found.name, called)}\n```"
    yield from _docstring(found)
    if called is not None and called is not found:
        yield from _docstring(called)
    if isinstance(found, griffe.Class):
        yield from _class_members(found, level)
    elif isinstance(found, griffe.Module):
        for name, member in found.members.items():
            if member.is_public and (_target(member).is_class or _target(member).is_function):
                yield from entry(member, f"{path}.{name}", level + 1)


def _target(named: Named) -> griffe.Object:
    return named.final_target if isinstance(named, griffe.Alias) else named


def _link(path: str) -> str:
    shown = path.rpartition(".")[2] if path.startswith("edgetrain.sdk.") else path.partition(".")[2]
    return f"[`{shown}`](#{path.replace('.', '').lower()})"


def _constructor(found: griffe.Object) -> griffe.Function | None:
    """Return a class's own `__init__`, unless it only assigns the fields of a dataclass."""
    member = found.members.get("__init__")
    return member if isinstance(member, griffe.Function) and "dataclass" not in found.labels else None


def _class_members(found: griffe.Class, level: int) -> Iterator[str]:
    """Yield the attributes and methods of a class. Those of a base class with its own entry are left to that entry."""
    listed = {name.rpartition(".")[2] for names in SECTIONS.values() for name in names.split()}
    bases = list(takewhile(lambda base: base.name not in listed, found.mro()))
    if described := found.mro()[len(bases) :]:
        yield f"It also has the members of {_link(f'edgetrain.{described[0].name}')}."
    inherited = {name: member for base in [*reversed(bases), found] for name, member in base.members.items()}
    members = [_target(member) for name, member in inherited.items() if not name.startswith(("_", "model_config"))]
    sections = _sections(found)
    meanings = {
        item.name: item.description for part in sections if part.kind is KINDS.attributes for item in part.value
    }
    attributes = {one.name: one for one in members if isinstance(one, griffe.Attribute)}
    shown = [*meanings, *(name for name, one in attributes.items() if name not in meanings and _is_declared(one))]
    # Griffe does not see attributes that are assigned together, as in `self.a, self.b = ...`.
    rows = [
        _attribute(attributes[name], meanings.get(name, ""))
        if name in attributes
        else (f"`{name}`", "", "", meanings[name])
        for name in shown
    ]
    if rows:
        yield _table(("attribute", "type", "default", "meaning"), rows)
    for member in members:
        if isinstance(member, griffe.Function):
            yield from entry(member, f"{found.name}.{member.name}", level + 1)


def _is_declared(attribute: griffe.Attribute) -> bool:
    """Return whether an attribute is declared in the body of its class, and is not only assigned by a method."""
    return "property" in attribute.labels or not attribute.lines[0].lstrip().startswith("self.")


def _attribute(attribute: griffe.Attribute, meaning: str) -> tuple[str, ...]:
    """Return an attribute's row.

    Its meaning may also be its docstring, its `#:` comment, or the help of its `Option` or `Field`.
    """
    above = map(str.strip, reversed(attribute.module.lines[: (attribute.lineno or 1) - 1]))
    comment = " ".join(line[2:] for line in reversed(list(takewhile(lambda line: line.startswith("#:"), above))))
    name = f"`{attribute.name}`"
    meaning = meaning or (attribute.docstring.value if attribute.docstring else comment)
    if "property" in attribute.labels or not _is_declared(attribute):
        return name, f"`{attribute.annotation}`" if attribute.annotation else "", "", meaning
    statement = ast.parse(attribute.source).body[0]
    kind = getattr(statement, "annotation", None)
    default = getattr(statement, "value", None)
    match kind:
        case ast.Subscript(ast.Name("Annotated"), ast.Tuple([kind, ast.Call(_, [_, ast.Constant(text), *rest])])):
            return name, _code(kind), _text(rest[0]) if rest else "", str(text)
        case ast.Subscript(ast.Name("Annotated"), ast.Tuple([kind, *_])) | ast.Subscript(ast.Name("ClassVar"), kind):
            pass
    if isinstance(default, ast.Call) and ast.unparse(default.func).lower() == "field":
        given = {keyword.arg: keyword.value for keyword in default.keywords}
        meaning = _text(given.get("description")) or meaning
        default = given.get("default")
    return name, _code(kind), _code(default), meaning


def _code(node: ast.expr | None) -> str:
    return "" if node is None else f"`{ast.unparse(node)}`"


def _text(node: ast.expr | None) -> str:
    return str(node.value) if isinstance(node, ast.Constant) else _code(node)


def _signature(name: str, function: griffe.Function) -> str:
    kinds = griffe.ParameterKind
    parts = list[str]()
    for one in function.parameters:
        if one.name in {"self", "cls"} or one.name.startswith("_"):
            continue
        if one.kind is kinds.keyword_only and not any(part.startswith("*") for part in parts):
            parts.append("*")
        stars = {kinds.var_positional: "*", kinds.var_keyword: "**"}.get(one.kind or kinds.keyword_only, "")
        kind = "" if one.annotation is None else f": {one.annotation}"
        parts.append(f"{stars}{one.name}{kind}" + ("" if stars or one.default is None else f" = {one.default}"))
    result = "" if function.name == "__init__" else f" -> {function.returns}"
    line = f"{name}({', '.join(parts)}){result}"
    return line if len(line) <= WIDTH else "\n".join([f"{name}(", *(f"    {part}," for part in parts), f"){result}"])


def _sections(found: griffe.Object) -> list[griffe.DocstringSection]:
    return found.docstring.parse("google", warnings=False) if found.docstring else []


def _docstring(found: griffe.Object) -> Iterator[str]:
    """Yield the paragraphs of a docstring in Google's style. A class's attributes are left to its table."""
    for section in _sections(found):
        items: Any = section.value
        if section.kind is KINDS.text:
            yield _linked(items)
        elif section.kind is KINDS.examples:
            yield from (f"```pycon\n{text}\n```" if kind is KINDS.examples else _linked(text) for kind, text in items)
        elif section.kind is KINDS.parameters:
            yield _table(("argument", "meaning"), ((f"`{item.name}`", item.description) for item in items))
        elif section.kind is KINDS.raises:
            yield _table(("raises", "when"), ((f"`{item.annotation}`", item.description) for item in items))
        elif section.kind in {KINDS.returns, KINDS.yields}:
            yield f"{section.kind.value.capitalize()}: " + _linked(" ".join(item.description for item in items))
        elif not (section.kind is KINDS.attributes and found.is_class):
            raise ValueError(f"{found.path} has a section {section.kind.value}: expected one that this tool writes")


def _table(head: tuple[str, ...], rows: Iterable[tuple[str, ...]]) -> str:
    """Return a table without its empty columns."""
    columns = [(name, "---", *cells) for name, *cells in zip(head, *rows, strict=True) if any(cells)]
    lines = (
        [" ".join(_linked(cell).split()).replace("|", "\\|") for cell in row] for row in zip(*columns, strict=True)
    )
    return "\n".join(f"| {' | '.join(cells)} |" for cells in lines)


def _linked(text: str) -> str:
    """Return a text in which the paths of the manual's pages are links."""
    return re.sub(r"(?<![\w/`])docs/([\w/-]+\.md)(#[\w-]+)?", r"[\1](../\1\2)", text)
