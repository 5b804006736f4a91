"""Test a library in a separate process, which may crash and does not load TensorFlow.

python -m tests.helpers.engines.child LIBRARY FIRST_SEED END_SEED [CASE ...] checks the stored cases,
and prints the fuzzer's counts.
"""

import json
import subprocess
import sys
from pathlib import Path

from edgetrain.models.runtime.native.engine import NativeEngine
from edgetrain.models.runtime.native.library import Library
from tests.helpers.engines import cases, fuzzing, rules
from tests.helpers.engines.splitting import magnified
from tests.helpers.project import ROOT


def in_child(library: Path, seeds: range, folders=(), environment=None) -> subprocess.CompletedProcess:
    command = [sys.executable, "-m", __name__, *map(str, (library, seeds.start, seeds.stop, *folders))]
    return subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True, check=False)


def counts_of(done: subprocess.CompletedProcess) -> dict[str, int]:
    """Return the fuzzer's counts, or fail with the last seed and what followed it."""
    assert done.returncode == 0, done.stderr[max(0, done.stderr.rfind("seed ")) :][:6000]
    return json.loads(done.stdout)


def main(path: str, first: str, end: str, *folders: str) -> None:
    library = Library(Path(path))
    stored = [cases.Case.load(Path(folder)) for folder in folders]
    for case in stored:
        other = NativeEngine(library, case.spec)
        with magnified():
            engine = NativeEngine(library, case.spec, threads=2)
        cases.check(engine, case)
        in_numpy = rules.InNumPy(other, case.spec)
        rules.check_steps(engine, in_numpy, case, "all but clipping", sizes=(2, case.spec.program_batch + 1))
        if not case.spec.statistics:
            rules.check_steps(engine, in_numpy, case, "all", 1.0, sizes=(2,))
    counts = fuzzing.fuzz(library, range(int(first), int(end)), [case.spec for case in stored])
    assert "tensorflow" not in sys.modules
    sys.stdout.write(json.dumps(counts))


if __name__ == "__main__":
    main(*sys.argv[1:])
