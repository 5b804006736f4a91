"""Measure the most multiply-adds of float32 that one core does in a second,
with a loop in C that never reads memory.
"""

import ctypes
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Final

SOURCE: Final = """
// CHAINS independent sums keep all units busy, and fit into the registers.
#if defined(__AVX512F__)
enum { LANES = 16, CHAINS = 24 };
#elif defined(__AVX__)
enum { LANES = 8, CHAINS = 12 };
#elif defined(__aarch64__)
enum { LANES = 4, CHAINS = 24 };
#else
enum { LANES = 4, CHAINS = 12 };
#endif
typedef float vector __attribute__((vector_size(4 * LANES)));

// The compiler cannot know these values, so it has to compute every lane of every chain.
static volatile vector unknown;

// Returns the number of multiply-adds done.
long multiply_add(long turns) {
    vector a = unknown + 0.5f, sums[CHAINS];
    for (int i = 0; i < CHAINS; i++) sums[i] = unknown + 1.0f;
    for (long turn = 0; turn < turns; turn++) {
#pragma clang loop unroll(full)
        for (int i = 0; i < CHAINS; i++) sums[i] = sums[i] * a + a;
    }
    for (int i = 0; i < CHAINS; i++) unknown = sums[i];
    return turns * CHAINS * LANES;
}
"""
FLAGS: Final = ("-O3", "-mcpu=native", "-ffp-contract=fast", "-mprefer-vector-width=512", "-shared", "-fPIC")
#: A trial takes some tens of milliseconds.
TURNS: Final = 5_000_000
TRIALS: Final = 5


class Peak:
    """The loop, compiled for this processor.
    `best` is the highest rate so far, in multiply-adds per processor second.
    """

    def __init__(self) -> None:
        with tempfile.TemporaryDirectory(prefix="edgetrain-peak-") as folder:
            source = Path(folder, "peak.c")
            library = Path(folder, "peak.so")
            source.write_text(SOURCE)
            subprocess.run([sys.executable, "-m", "ziglang", "cc", *FLAGS, source, "-o", library], check=True)
            self._loop = ctypes.CDLL(str(library)).multiply_add
        self._loop.argtypes = [ctypes.c_long]
        self._loop.restype = ctypes.c_long
        self.best = 0.0

    def measure(self) -> None:
        """Run a few trials."""
        for _ in range(TRIALS):
            used = time.process_time()
            done = self._loop(TURNS)
            self.best = max(self.best, done / (time.process_time() - used))
