"""Which handler serves which routes, according to its source."""

import ast
from pathlib import Path

from pydantic.alias_generators import to_snake

from tests.helpers.project import find_handler

LAMBDAS = Path(__file__).parents[3] / "lambdas"
JOBS = {"prediction_files": ("answer_file",)}


def read_routes(folder: str) -> dict[str, str]:
    """Return the routes that a handler gives to `serve_routes`, each with the source of what answers it."""
    calls = [node for node in ast.walk(ast.parse(find_handler(folder).read_text())) if isinstance(node, ast.Call)]
    routes = [one for call in calls if ast.unparse(call.func) == "serve_routes" for one in call.keywords]
    return {to_snake(str(one.arg)): ast.unparse(one.value) for one in routes}


def served_by(folder: str) -> list[str]:
    """Return the names of a handler's golden events: those of its routes and jobs, or else that of its folder."""
    return [*read_routes(folder), *JOBS.get(folder, ())] or [folder]


#: The name of a golden event -> the folder of its handler.
FOLDERS = {name: path.parent.name for path in LAMBDAS.glob("*/*/handler.py") for name in served_by(path.parent.name)}
