"""Run parts side by side. Each prints its output when it ends, with the processor time of all its processes."""

import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import dataclass
from pathlib import Path

from tests.helpers.project import ROOT
from tests.parts.part import Part

HERE = Path(__file__).parent
#: Names a folder in which the parts of one run keep what several of them need.
SHARED_FOLDER_VARIABLE = "EDGETRAIN_TEST_SHARED_FOLDER"
MAKE_SETTINGS = ("MAKEFLAGS", "MAKELEVEL", "JOBS", "SINCE", "BUDGET", "SEED", "PLATFORMS", "LIST", "FILES")
#: An exit code of pytest.
NO_TESTS_COLLECTED = 5
#: Idle threads of OpenBLAS and OpenMP would spin while other parts need the cores:
#: for a tenth of a second in each new process.
SLEEPING_THREADS = {"OPENBLAS_THREAD_TIMEOUT": "4", "OMP_WAIT_POLICY": "PASSIVE"}


@dataclass(frozen=True)
class Result:
    name: str
    code: int
    output: str
    processor_seconds: float
    seconds: float

    def line(self) -> str:
        outcome = f"FAILED with exit code {self.code}" if self.code else "passed"
        return (
            f"{self.name:<32}{self.processor_seconds:7.0f} s of processor time{self.seconds:7.0f} s elapsed   {outcome}"
        )


def run_parts(parts: Sequence[Part], jobs: int, options: Sequence[str] = ()) -> bool:
    """Run all parts, also after a failure, and return whether all have passed. `options` are given to pytest."""
    say(f"edgetrain: running {', '.join(part.name for part in parts)}. Each part prints its results when it ends.")
    started = time.monotonic()
    pool = ThreadPoolExecutor(jobs)
    with tempfile.TemporaryDirectory(prefix="edgetrain-parts-") as shared_folder:
        try:
            running = [pool.submit(run_part, part, options, shared_folder) for part in parts]
            for future in as_completed(running):
                result = future.result()
                say(f"\n=== {result.name}\n{result.output}{result.line()}")
        finally:
            pool.shutdown(cancel_futures=True)
    results = [future.result() for future in running]
    code = max(one.code for one in results)
    processor = sum(one.processor_seconds for one in results)
    total = Result("all parts", code, "", processor, time.monotonic() - started)
    say("\n".join(["\n=== summary", *(result.line() for result in (*results, total))]))
    return code == 0


def run_part(part: Part, options: Sequence[str] = (), shared_folder: str = "") -> Result:
    command = [sys.executable, str(HERE / "reaper.py"), *part.command(*options)]
    started = time.monotonic()
    # A file and not a pipe, which a process that outlives its test would keep open.
    with tempfile.TemporaryFile() as output:
        streams = {"stdin": subprocess.DEVNULL, "stdout": output, "stderr": output}
        process = subprocess.Popen(command, cwd=ROOT, env=environment_for(part, shared_folder), **streams)
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
        output.seek(0)
        text = output.read().decode(errors="replace")
    has_nothing_left = part.is_narrowed and process.returncode == NO_TESTS_COLLECTED
    code = 0 if has_nothing_left else abs(process.returncode)
    return Result(part.name, code, text, usage.ru_utime + usage.ru_stime, time.monotonic() - started)


def environment_for(part: Part, shared_folder: str = "") -> dict[str, str]:
    variables = SLEEPING_THREADS | os.environ | {"COVERAGE_FILE": f".coverage.{part.name}"}
    # make exports its settings, and some tests call make themselves.
    for name in MAKE_SETTINGS:
        variables.pop(name, None)
    # The tests start Python some thousand times: it has to find what it compiled before.
    variables.pop("PYTHONDONTWRITEBYTECODE", None)
    # `make test` has one cloud, which tests the deployment itself.
    variables[SHARED_FOLDER_VARIABLE] = "" if "quick" in part.marks else shared_folder
    if part.is_logic:
        folders = [str(HERE / "without_tensorflow"), variables.get("PYTHONPATH")]
        variables["PYTHONPATH"] = os.pathsep.join(filter(None, folders))
        # A program in the user's cache would hide that a test needs TensorFlow to build it.
        variables["XDG_CACHE_HOME"] = str(ROOT / "build" / "cache-without-tensorflow")
    return variables


def say(text: str) -> None:
    sys.stdout.write(f"{text}\n")
    sys.stdout.flush()
