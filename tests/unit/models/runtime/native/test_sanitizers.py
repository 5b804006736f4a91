"""The table and the fuzzer under gcc's address and undefined-behaviour sanitizers,
for each processor's vector length.
"""

import os
import platform
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from edgetrain.models.runtime.native import build, matrices
from tests.helpers.engines import reference
from tests.helpers.engines.child import counts_of, in_child
from tests.helpers.engines.table import PLANNED

pytestmark = [
    pytest.mark.tensorflow,
    pytest.mark.skipif(sys.platform != "linux" or not shutil.which("gcc"), reason="the sanitizers need Linux and gcc"),
]

SANITIZERS = ("-fsanitize=address,undefined,float-cast-overflow", "-fno-sanitize-recover=all")
#: Any optimisation takes longer to compile than it saves.
FLAGS = ("-O0", "-g1", "-fPIC", "-march=native", "-fno-strict-aliasing", "-Wno-psabi", *SANITIZERS)
#: For each vector length. EDGETRAIN_FUZZED_PLANS sets another number.
PLANS = int(os.environ.get("EDGETRAIN_FUZZED_PLANS", "600"))


def gcc(folder: Path, *arguments) -> str:
    done = subprocess.run(["gcc", *map(str, arguments)], cwd=folder, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout.strip()


def compiled(folder: Path, lanes: int, *sources: Path) -> Path:
    """Compile sources into `folder`, and link all object files in it."""
    as_avx2 = ["-mno-avx512f"] if lanes == 8 and platform.machine() == "x86_64" else []  # it has fewer registers
    gcc(folder, *FLAGS, f"-DLANES={lanes}", *as_avx2, "-I.", f"-I{build.SOURCE}", "-c", *sources)
    gcc(folder, "-shared", *SANITIZERS, *sorted(folder.glob("*.o")), "-lm", "-o", "engine.so")
    return folder / "engine.so"


def sanitized(library: Path, seeds: range, folders):
    runtime = gcc(library.parent, "-print-file-name=libasan.so")
    settings = {"LD_PRELOAD": runtime, "ASAN_OPTIONS": "detect_leaks=0", "UBSAN_OPTIONS": "print_stacktrace=1"}
    return in_child(library, seeds, folders, os.environ | settings)


@pytest.fixture(scope="module")
def stored(tmp_path_factory) -> dict[str, Path]:
    folder = tmp_path_factory.mktemp("cases")
    for name in PLANNED:
        reference.case(name).save(folder / name)
    return {name: folder / name for name in PLANNED}


@pytest.fixture(scope="module")
def libraries(tmp_path_factory):
    """Return a function that builds the library for a vector length, once."""
    made = {}

    def of(lanes: int) -> Path:
        if lanes not in made:
            folder = tmp_path_factory.mktemp(f"lanes-{lanes}")
            (folder / "matrices.h").write_text(matrices.header())
            made[lanes] = compiled(folder, lanes, *build.sources())
        return made[lanes]

    return of


@pytest.mark.parametrize("lanes", [16, 8, 4])
def test_no_sanitizer_reports_an_error(lanes, libraries, stored):
    counts = counts_of(sanitized(libraries(lanes), range(lanes * PLANS, (lanes + 1) * PLANS), stored.values()))
    assert min(counts["refused"], counts["run"]) > PLANS // 5


@pytest.mark.parametrize(
    ("mistake", "report"),
    [
        ("net->labels[net->about.batch * net->about.label_size + SPARE] = 0", "AddressSanitizer: use-after-poison"),
        ("net->first = batch + INT32_MAX", "runtime error: signed integer overflow"),
    ],
)
def test_a_mistake_is_reported(mistake, report, libraries, stored, tmp_path):
    """The overrun stays within the network's memory, where only the gaps of `room.h` can show it."""
    folder = Path(shutil.copytree(libraries(8).parent, tmp_path / "library"))
    source = (build.SOURCE / "passes.c").read_text()
    line = "net->training = 0;"
    assert line in source
    (folder / "passes.c").write_text(source.replace(line, f"{line} {mistake};"))
    done = sanitized(compiled(folder, 8, folder / "passes.c"), range(0), [stored["vectors"]])
    with pytest.raises(AssertionError, match=report):
        counts_of(done)
