"""No byte of the engine in C depends on its number of threads, and its threads disturb nothing else in the process."""

import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from functools import cache

import numpy as np
import pytest

from edgetrain.errors import DataInvalid
from edgetrain.models.runtime.native.engine import COPIED_IN_THREADS, NativeEngine
from edgetrain.models.runtime.native.layout import laid_out
from edgetrain.tasks.compiler.variables import program_weights
from tests.helpers.engines import cases, crews, reference
from tests.helpers.engines.rules import KnownNoise
from tests.helpers.engines.splitting import bytes_of, magnified, results
from tests.helpers.engines.table import PLANNED
from tests.helpers.project import ROOT

pytestmark = pytest.mark.tensorflow

THREADS = (2, 3, 4, 6, 16)
#: With this many examples, pieces have several groups, convolutions are split by examples,
#: and DP-SGD adds in two rounds.
LARGE = 70


@cache
def case_for(name: str, batch: int) -> cases.Case:
    """Return a network of the table with another batch size, and examples without results."""
    model, spec = reference.network(name)
    x, y = reference.examples(name, batch, np.random.default_rng(4))
    spec = spec.model_copy(update={"program_batch": batch, "noise": spec.noise // spec.program_batch * batch})
    return cases.Case(spec, program_weights(model), {f"{batch} random": {"x": x, **y}})


def unsplit_steps(engine, spec):
    steps = laid_out(spec)
    return [laid.step.operator for i, laid in enumerate(steps) if not engine._library.network_splits(engine._at, i)]


@pytest.mark.parametrize("name", PLANNED)
def test_split_work_equals_tensorflow(name, library):
    with magnified():
        cases.check(NativeEngine(library, reference.network(name)[1], threads=3), reference.case(name))


@pytest.mark.parametrize("batch", [6, LARGE])
@pytest.mark.parametrize("name", PLANNED)
def test_the_bytes_do_not_depend_on_the_threads(name, batch, library):
    case = case_for(name, batch)
    with magnified():
        alone, *others = (NativeEngine(library, case.spec, threads=threads) for threads in (1, *THREADS))
    wanted = results(alone, case)
    for threads, engine in zip(THREADS, others, strict=True):
        assert bytes_of(results(engine, case)) == bytes_of(wanted), f"{threads} threads"
        assert set(unsplit_steps(engine, case.spec)) <= {"constant"}
    with magnified(0):
        whole = results(NativeEngine(library, case.spec), case)
    for what, values in whole.items():
        assert np.linalg.norm(wanted[what] - values) <= 1e-3 * np.linalg.norm(values), what


def test_only_large_work_is_split(library):
    for name, batch, is_split in (("vectors", 6, False), ("large kernels", LARGE, True)):
        case = case_for(name, batch)
        alone, engine = (NativeEngine(library, case.spec, threads=threads) for threads in (1, 4))
        assert bytes_of(results(engine, case)) == bytes_of(results(alone, case))
        assert (len(unsplit_steps(engine, case.spec)) < len(laid_out(case.spec))) == is_split


@pytest.mark.parametrize("convert", [np.asarray, np.asfortranarray, np.float64])
def test_large_weights_are_copied_in_and_out(convert, library):
    case = case_for("large kernels", 6)
    engine = NativeEngine(library, case.spec, threads=3)
    weights = list(case.weights.values())
    assert max(weight.size for weight in weights) >= COPIED_IN_THREADS
    engine.set_weights([convert(weight) for weight in weights])
    copies = engine.copied_weights()
    engine.set_weights([-weight for weight in weights])
    for found, wanted in zip(copies, weights, strict=True):
        np.testing.assert_array_equal(found, wanted, strict=True)


def test_engines_in_several_threads_do_not_disturb_each_other(library):
    case = case_for("attentions", 6)
    with magnified():
        engines = [NativeEngine(library, case.spec, threads=threads) for threads in (1, 2, 3, 4)]
    with ThreadPoolExecutor(len(engines)) as pool:
        first, *others = pool.map(lambda engine: [bytes_of(results(engine, case)) for _ in range(3)], engines)
    assert others == [first] * 3


@pytest.mark.essential
def test_dp_sgd_reports_an_unknown_id_from_any_thread_once(library):
    case = case_for("words", 6)
    rng = np.random.default_rng(0)
    with magnified():
        engine = NativeEngine(library, case.spec, threads=3)
    for row in range(6):
        x, y = reference.examples("words", 6, rng)
        engine.private_step(cases.batch_of(x, y), KnownNoise(case.spec, 1.0), 0.1, rng)
        x[row, 0] = 1000
        with pytest.raises(DataInvalid, match="Embedding has no row"):
            engine.private_step(cases.batch_of(x, y), KnownNoise(case.spec, 1.0), 0.1, rng)


def test_an_engine_needs_a_thread(library):
    with pytest.raises(ValueError, match="threads is 0: expected at least 1"):
        NativeEngine(library, case_for("vectors", 6).spec, threads=0)


@pytest.mark.skipif(sys.platform != "linux", reason="it reads the process's threads in /proc")
def test_the_life_of_the_threads(library, tmp_path):
    case_for("large kernels", 6).save(tmp_path / "case")
    command = [sys.executable, "-m", crews.__name__, str(tmp_path / "case")]
    alone = os.environ | {"OPENBLAS_NUM_THREADS": "1"}
    done = subprocess.run(command, cwd=ROOT, env=alone, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
