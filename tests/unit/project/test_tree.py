"""Content that no file of the project may have.

That is machine paths, registry hosts, formats that execute code, disguised conditions and packed assignments.
"""

import ast
import re
from pathlib import Path

import pytest

from tests.helpers.project import ROOT, tracked_files

THIS = Path(__file__).relative_to(ROOT)
PRODUCT = ("edgetrain", "lambdas", "localcloud", "stacks", "training_jobs")

FORBIDDEN = {
    "the address of a package registry": re.compile(
        r"(?:files\.)?py(?:pi\.org|thonhosted\.org)|registry\.(?:npmjs|yarnpkg)\.|npmjs\.(?:org|com)"
        r"|(?:docker|ghcr|quay)\.io/|anaconda\.(?:org|com)|crates\.io|proxy\.golang\.org"
        r"|deb\.debian\.org|archive\.ubuntu\.com|^\s*--(?:extra-)?index-url|^\s*--find-links|\"resolved\":",
        re.IGNORECASE | re.MULTILINE,
    ),
    "a path of one machine": re.compile(r"(?<![\w.$}])/(?:home|Users|root|work)/[\w.-]+"),
    "a format that runs code when it is read": re.compile(
        r"\b(?:import|from)\s+(?:c?pickle|dill|cloudpickle|shelve|marshal)\b|\bpickle\.\w|allow_pickle\s*=\s*True"
        r"|\b(?:import|from)\s+joblib\b|\bjoblib\.load|\byaml\.(?:unsafe|full)_load"
    ),
}


def test_there_is_a_tree_to_look_at() -> None:
    assert Path("pyproject.toml") in tracked_files()


@pytest.mark.parametrize("what", FORBIDDEN)
def test_nothing_forbidden_in_the_tree(what: str) -> None:
    found = []
    for path in tracked_files():
        if path == THIS:
            continue
        text = (ROOT / path).read_bytes().decode("utf-8", errors="replace")
        found += [f"{path}: {match.group()}" for match in FORBIDDEN[what].finditer(text)]
    assert found == []


@pytest.mark.parametrize(
    ("what", "text"),
    [
        ("the address of a package registry", 'url = "https://{}.org/simple"'.format("py" + "pi")),
        ("the address of a package registry", '      "resolved": "https://example.org/cdk.tgz",'),
        ("the address of a package registry", "--extra-index-url https://example.org/simple"),
        ("the address of a package registry", "FROM docker" + ".io/library/python:3.13"),
        ("a path of one machine", "open('/home/somebody/data.csv')"),
        ("a path of one machine", "see /root/notes.txt"),
        ("a format that runs code when it is read", "import pickle"),
        ("a format that runs code when it is read", "    from pickle import loads"),
        ("a format that runs code when it is read", "numpy.load(file, allow_pickle=True)"),
        ("a format that runs code when it is read", "yaml.unsafe_load(text)"),
    ],
)
def test_the_patterns_see(what: str, text: str) -> None:
    assert FORBIDDEN[what].search(text)


@pytest.mark.parametrize(
    ("what", "text"),
    [
        ("the address of a package registry", "Node comes from PyPI's wheel"),
        ("a path of one machine", "https://example.org/home/page and ${root}/work/a and /opt/ml/input"),
        ("a format that runs code when it is read", "safetensors, never pickle; allow_pickle=False"),
        ("a format that runs code when it is read", "yaml.safe_load(text)"),
    ],
)
def test_the_patterns_let_pass(what: str, text: str) -> None:
    assert not FORBIDDEN[what].search(text)


def is_boolean(node: ast.expr) -> bool:
    """Return whether the form or the name of an expression shows that it is a Boolean."""
    match node:
        case ast.Compare() | ast.UnaryOp(op=ast.Not()):
            return True
        case ast.BoolOp(values=values):
            return any(map(is_boolean, values))
        case ast.Call(func=function):
            return is_boolean(function)
        case ast.Name(id=name) | ast.Attribute(attr=name):
            return bool(
                re.fullmatch(r"_?(is|are|has|can|needs)_\w+|bool|any|all|callable|isinstance|(starts|ends)with", name)
            )
    return False


def find_disguised_conditions(code: str) -> list[int]:
    """Return the lines that multiply a literal string, list or tuple by a Boolean."""
    if not re.search(r"""[])"']\s+\* """, code):  # most files need no parsing
        return []
    lines = []
    for node in ast.walk(ast.parse(code)):
        match node:
            case ast.BinOp(
                ast.List() | ast.Tuple() | ast.JoinedStr() | ast.Constant(str() | bytes()), ast.Mult(), factor
            ) if is_boolean(factor):
                lines.append(node.lineno)
    return lines


def test_a_disguised_condition_is_told_from_a_repetition() -> None:
    code = ['"s" * (n > 1)', "[x] * bool(y)", "(x,) * run.is_live", "[0] * (n or 1)", "x * (x > 0)"]
    assert find_disguised_conditions("\n".join(code)) == [1, 2, 3]


def test_no_string_or_list_is_multiplied_by_a_boolean() -> None:
    sources = [path for path in tracked_files() if path.suffix == ".py" and path.parts[0] in PRODUCT]
    found = [
        f"{path}:{line}"
        for path in sources
        for line in find_disguised_conditions((ROOT / path).read_text(encoding="utf-8"))
    ]
    assert found == [], "use an if statement, or `counted` for a plural"


def find_packed_assignments(code: str) -> list[int]:
    """Return the lines like `a, b = x, y` in which no value reads an earlier target, as a swap does."""
    lines = []
    # Parsing every file would take seconds.
    if not re.search(r"^ *[\w.\[\]\"'() ]+, [^=\n]+ = (.*,|\($)", code, re.MULTILINE):
        return lines
    for node in ast.walk(ast.parse(code)):
        match node:
            case ast.Assign([ast.Tuple(targets)], ast.Tuple(values)) if not any(
                isinstance(part, ast.Starred) for part in (*targets, *values)
            ):
                read_later = [
                    ast.unparse(target) == ast.unparse(part)
                    for position, target in enumerate(targets)
                    for value in values[position + 1 :]
                    for part in ast.walk(value)
                ]
                if not any(read_later):
                    lines.append(node.lineno)
    return lines


def test_a_packed_assignment_is_told_from_a_swap() -> None:
    code = ["a, b = 0, []", "self.a, b = x, f(y)", "a, b = b, a", "a, b = pair", "a, b = a + 1, a", "a, *b = x, y, z"]
    assert find_packed_assignments("\n".join(code)) == [1, 2]


def test_each_assignment_has_a_line() -> None:
    sources = [path for path in tracked_files() if path.suffix == ".py" and path.parts[0] in PRODUCT]
    found = [
        f"{path}:{line}"
        for path in sources
        for line in find_packed_assignments((ROOT / path).read_text(encoding="utf-8"))
    ]
    assert found == []
