"""Run the code of saved folders' `USAGE.md` in a process that can import only NumPy, `tokenizers` and one runtime."""

import json
import re
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd

import edgetrain

#: A heading of the page -> the packages that its process may import. Keras imports many others if they are installed.
ALLOWED = {
    "ONNX Runtime": ["numpy", "onnxruntime", "tokenizers"],
    "LiteRT": ["numpy", "ai_edge_litert", "tokenizers"],
    "Keras": None,
}
FORBIDDEN = ["edgetrain", "onnx", "onnxruntime", "tf2onnx", "ai_edge_litert"]
PROGRAM = """
import contextlib, io, json, os, sys

request = json.load(sys.stdin)

class Guard:
    def find_spec(self, name, path=None, target=None):
        top = name.partition(".")[0]
        if top in sys.stdlib_module_names or top.startswith("_sysconfigdata"):
            return None
        if top in request["forbidden"] if request["allowed"] is None else top not in request["allowed"]:
            raise ModuleNotFoundError(f"No module named {name!r}", name=name)

sys.meta_path.insert(0, Guard())
answers = []
for folder, programs, rows in request["cases"]:
    os.chdir(folder)
    for program in programs:
        with contextlib.redirect_stdout(io.StringIO()):
            exec(program, names := {})
    answers.append({name: values.tolist() for name, values in names["predict"](rows).items()})
assert "edgetrain" not in sys.modules
print(json.dumps(answers))
"""


def read_programs(folder: Path, runtime: str) -> list[str]:
    """Return the page's whole programs for a runtime:
    perhaps a first call, and then the shared code with the runtime's.
    """
    page = (folder / "USAGE.md").read_text()
    blocks = dict(
        re.findall(r"^#+ ([^\n]+)\n\n(?:[^#`\n][^\n]*\n\n)?```python\n(.*?)^```$", page, re.MULTILINE | re.DOTALL)
    )
    first = [blocks[name] for name in blocks if name.startswith("model.onnx") and runtime == "ONNX Runtime"]
    return [*first, blocks["Code"] + blocks[runtime]]


def follow_descriptions(runtime: str, cases: Sequence[tuple[Path, Any]]) -> list[dict[str, Any]]:
    """Return what each folder's code answers for its rows, which are a DataFrame or an array."""
    request = {
        "allowed": ALLOWED[runtime],
        "forbidden": FORBIDDEN,
        "cases": [
            (
                str(folder.absolute()),
                read_programs(folder, runtime),
                rows.to_dict("records") if isinstance(rows, pd.DataFrame) else rows.tolist(),
            )
            for folder, rows in cases
        ],
    }
    done = subprocess.run(
        [sys.executable, "-I", "-c", PROGRAM],
        input=json.dumps(request),
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr[-3000:]
    return json.loads(done.stdout.splitlines()[-1])


def check_descriptions(runtime: str, cases: Sequence[tuple[Path, Any]]) -> None:
    """Assert that each folder's code gives the answers of `predict`."""
    for (folder, rows), found in zip(cases, follow_descriptions(runtime, cases), strict=True):
        whole = edgetrain.predict(folder, rows)
        for prefix, wanted in [(f"{name}_", own) for name, own in whole.heads.items()] or [("", whole)]:
            values = found[prefix + ("values" if wanted.kind == "regression" else "probabilities")]
            np.testing.assert_allclose(values, wanted.values, rtol=1e-4, atol=1e-4, err_msg=folder.name)
            assert found.get(f"{prefix}classes") == (wanted.classes and [*wanted.classes]), folder.name
