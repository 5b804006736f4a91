"""Which handler serves which routes, according to its source."""

import ast
from pathlib import Path

from pydantic.alias_generators import to_snake

from tests.helpers.project import find_handler

LAMBDAS = Path(__file__).parents[3] / "lambdas"


def served_by(folder: str) -> list[str]:
    """Return the names of a handler's golden events:
    that of its folder, or those of the routes that it gives to `serve_routes`.
    """
    calls = (node for node in ast.walk(ast.parse(find_handler(folder).read_text())) if isinstance(node, ast.Call))
    shared = [
        to_snake(str(one.arg)) for call in calls if ast.unparse(call.func) == "serve_routes" for one in call.keywords
    ]
    return shared or [folder]


#: The name of a golden event -> the folder of its handler.
FOLDERS = {name: path.parent.name for path in LAMBDAS.glob("*/*/handler.py") for name in served_by(path.parent.name)}
