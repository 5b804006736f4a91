"""Write the classes that repeat the declared data options for type checkers and for pydantic.

They are written as source, and not built when they are imported, so that editors and mypy see every field. The
contracts could not import the declarations anyway, which are in a higher layer.
"""

import ast
import inspect
import subprocess
import sys
from collections.abc import Callable, Collection, Iterator
from pathlib import Path
from typing import Any, Final

import edgetrain
from edgetrain.common.reading_options import CHOICES, DECLARATIONS
from edgetrain.common.text.option_groups import MEASURING, POLICY_READING, PREDICTING, QUERY_READING
from edgetrain.datasets.option_fields import DATA_OPTIONS, OptionFields
from edgetrain.inputs.registry import list_formats

PACKAGE: Final = Path(__file__).parents[1] / "edgetrain"
KEYWORDS_HEAD: Final = '''"""The fields of `DataOptions` as keywords, for type checkers.

Each function has those that it does not name itself. `make generate` writes this file (`tools/options.py`).
"""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Literal, TypedDict

from edgetrain.datasets.option_fields import Frame, Frames
from edgetrain.server.validation.run_options import OtherRunOptions
'''
CONTRACTS_HEAD: Final = '''"""The reading options as the settings of a site's policy, and as the query of a prediction.

`make generate` writes this file from `edgetrain/common/reading_options.py`, which says what each option means.
"""

from typing import Literal

from pydantic import Field

from edgetrain.contracts.base import Contract, optional
from edgetrain.contracts.texts import Texts
'''


def read_types() -> dict[str, str]:
    """Return the type of each data option as source, without its enum, which only the command line needs."""
    types = {}
    for base in OptionFields.__mro__[:-1]:  # the last one is `object`
        for node in ast.walk(ast.parse(inspect.getsource(base))):
            match node:
                case ast.AnnAssign(ast.Name(name), ast.Subscript(ast.Name("Annotated"), ast.Tuple([kind, *_]))):
                    first, _, others = ast.unparse(kind).partition(" | ")
                    types[name] = others if others.startswith("Literal[") else f"{first} | {others}"
    return types


def format_keywords() -> Iterator[str]:
    """Yield the lines of the module with one `TypedDict` for the `**options` of each function."""
    types = read_types()

    def format_class(
        name: str, bases: str, function: Callable[..., Any], taken: Collection[str], summary: str
    ) -> Iterator[str]:
        yield f"class {name}({bases}, total=False):"
        yield f'    """{summary}"""'
        # A type checker refuses a keyword that is also a parameter of the function.
        parameters = inspect.signature(function).parameters
        yield from (f"    {one}: {types[one]}" for one in DATA_OPTIONS if one in taken and one not in parameters)

    evaluating = {*MEASURING, *list_formats(), "files"}
    yield KEYWORDS_HEAD
    for name, function, taken in (
        ("PredictOptions", edgetrain.predict, PREDICTING),
        ("EvaluateOptions", edgetrain.evaluate, evaluating),
        ("ImportOptions", edgetrain.Deployment.import_data, DATA_OPTIONS),
        ("UpdateOptions", edgetrain.update_task, DATA_OPTIONS),
    ):
        yield from format_class(name, "TypedDict", function, taken, f"The data options of `{function.__name__}`.")
    summary = "The further options of `simulate`, for the data and for the run."
    yield from format_class("SimulateOptions", "OtherRunOptions", edgetrain.simulate, DATA_OPTIONS, summary)


def format_contracts() -> Iterator[str]:
    """Yield the lines of the module with the reading options of a policy and of a query."""
    types = read_types()
    yield CONTRACTS_HEAD
    yield "class ReadingSettings(Contract):"
    yield '    """The reading options of a site or a device. `header = false` stands for `--no-header`."""'
    for name in POLICY_READING:
        yield f"    {name}: {_format_setting(name, types[name])}"
    yield "class ReadingQuery(Contract):"
    yield '    """The reading options of `POST /predictions`."""'
    for name in QUERY_READING:
        if name not in CHOICES:
            raise ValueError(f"{name} has a query_help, but no choices: expected a Literal among its types")
        yield f"    {name}: {types[name]} = Field(default=None, description={DECLARATIONS[name].query_help!r})"


def _format_setting(name: str, kind: str) -> str:
    """Return the type and the default of an option in a policy.

    An option that is not set is left out of the JSON, so that a new one does not change the bytes of stored policies.
    """
    if name == "missing":  # stored policies have it even if it is empty
        return "Texts = ()"
    if kind.startswith("list[str]"):
        return "Texts | None = optional()"
    least = DECLARATIONS[name].least
    return f"{kind} = optional()" if least is None else f"{kind} = optional(ge={least})"


def make_sources() -> dict[Path, str]:
    """Return each generated file with the content that it should have, formatted like all other code."""
    sources = {}
    for file, lines in (
        (PACKAGE / "arguments" / "keywords.py", format_keywords()),
        (PACKAGE / "contracts" / "reading.py", format_contracts()),
    ):
        command = [sys.executable, "-m", "ruff", "format", "--stdin-filename", str(file)]
        done = subprocess.run(command, input="\n".join(lines), capture_output=True, encoding="utf-8", check=True)
        sources[file] = done.stdout
    return sources


def write() -> bool:
    """Write the files, and return whether one of them has changed."""
    stale = {file: source for file, source in make_sources().items() if file.read_text(encoding="utf-8") != source}
    for file, source in stale.items():
        file.write_text(source, encoding="utf-8")
    return bool(stale)
