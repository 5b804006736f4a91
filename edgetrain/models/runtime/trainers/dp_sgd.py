"""A trainer's own DP-SGD: what a round allows it, its secret random numbers, and the check of what it declares.

A user's `train` may do DP-SGD itself, for example with Opacus. It gets the allowed steps in its parameter `dp_sgd`,
and declares in its result which steps it has taken.

Privacy budgets are charged what the round allows, before any data are read. So a failure has a known cost, and no
charge depends on the data. Nothing here can see whether the code has clipped and added noise as it declares.

`program.py` runs a *trainer*, a user's own training code. It passes `DpSgd.of` to `train`, calls that through
`call_train`, and then calls `check_declared`. `Misused` reports a mistake in the user's code.

A step of DP-SGD includes each example with the probability `sampling_rate`, clips each one's gradient to `clip_norm`,
and adds Gaussian noise with the standard deviation `noise_multiplier * clip_norm` to their sum. `ExamplePrivacy` has
these three numbers. A round's `ClientSettings` have it as `example_privacy` if the run protects single examples.
"""

import random
import secrets
import sys
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass
from numbers import Integral
from typing import Any, Final, Self

import numpy as np
import numpy.typing as npt

from edgetrain.contracts import MAX_EXAMPLE_NOISE, MIN_EXAMPLE_NOISE, ClientSettings, ExamplePrivacy
from edgetrain.contracts.trainers import DP_SGD
from edgetrain.federated.privacy.examples import is_dominated
from edgetrain.models.runtime.steps import count_for_dp_sgd
from edgetrain.models.runtime.trainers.calls import Misused, seeded

#: What a trainer declares: the settings of each kind of step, with the number of such steps.
Declared = list[tuple[ExamplePrivacy, int]]
EXPECTED: Final = (
    f'expected weights, {{"{DP_SGD}": [(noise_multiplier, sampling_rate, steps)]}}, as in Opacus\'s accountant.history'
)
#: The number of 32-bit words in the state of a Mersenne Twister, the generator that NumPy and PyTorch use here.
WORDS: Final = 624
#: The size in bytes of the state of PyTorch's CPU generator, and the offset of its words. Each word takes eight bytes.
TORCH_STATE = 5056
TORCH_WORDS = 24


@dataclass(frozen=True)
class DpSgd:
    """The parameter `dp_sgd`: the steps that a round allows. `clip_norm` is for each example's gradient.

    `expected_batch_size` divides a step's noisy sum.
    It may come from a declared number of examples, so that the true one does not show.
    """

    noise_multiplier: float
    clip_norm: float
    sampling_rate: float
    steps: int
    expected_batch_size: float

    @classmethod
    def of(cls, settings: ClientSettings, examples: int) -> Self | None:
        """Return what these settings allow; None if they have no `example_privacy`."""
        privacy = settings.example_privacy
        if privacy is None or settings.steps is None:
            return None
        batch_size = privacy.sampling_rate * count_for_dp_sgd(settings, examples)
        return cls(privacy.noise_multiplier, privacy.clip_norm, privacy.sampling_rate, settings.steps, batch_size)


def call_train(train: Callable[[], Any], settings: ClientSettings) -> tuple[Any, Declared]:
    """Call `train`, and return its result without the declaration, and the declared steps.

    `train` returns its weights, or a tuple of the weights and a report. The declaration is the report's entry `dp_sgd`.

    With `example_privacy`, the global random generators are seeded in secret, and the report's `loss` is dropped: no
    noise covers the loss, and an empty batch has none.

    Raises:
        Misused: the declaration is malformed, or has numbers for which there is no epsilon.
    """
    is_private = settings.example_privacy is not None
    with _secretly_seeded() if is_private else nullcontext():
        returned = train()
    match returned:
        case (weights, Mapping() as report) if isinstance(returned, tuple):
            removed = (DP_SGD, "loss") if is_private else (DP_SGD,)
            rest = {name: value for name, value in report.items() if name not in removed}
            return (weights, rest), _declared_in(report.get(DP_SGD, []))
    return returned, []


def _declared_in(entry: Any) -> Declared:
    """Parse a declaration, which is a list of triples `(noise_multiplier, sampling_rate, steps)` or a single triple."""
    if not isinstance(entry, list | tuple):
        raise Misused(f"train declares {DP_SGD} as {type(entry).__name__}: {EXPECTED}")
    is_one = bool(entry) and not isinstance(entry[0], list | tuple)
    return [_steps_of(triple) for triple in ([entry] if is_one else entry)]


def _steps_of(triple: Any) -> tuple[ExamplePrivacy, int]:
    """Check one declared `(noise_multiplier, sampling_rate, steps)`, and return it as settings and a count."""
    match triple:
        case (int() | float() | np.number() as noise, int() | float() | np.number() as rate, Integral() as steps):
            # Below 2**53, a count is exact as a float. Noise above the maximum counts as the maximum, which can only
            # overstate the cost. The clip norm has no effect on epsilon, so any will do.
            if float(noise) >= MIN_EXAMPLE_NOISE and 0 < float(rate) <= 1 and 1 <= int(steps) < 2**53:
                # Not validated, because a large site's rate may be below that of any run.
                counted = min(float(noise), MAX_EXAMPLE_NOISE)
                kind = ExamplePrivacy.model_construct(clip_norm=1, noise_multiplier=counted, sampling_rate=float(rate))
                return kind, int(steps)
            raise Misused(
                f"train declares {steps} steps with the noise multiplier {noise} at the sampling rate {rate}: "
                f"expected steps from 1, noise from {MIN_EXAMPLE_NOISE}, and a rate above 0 and at most 1"
            )
    raise Misused(f"train declares {DP_SGD} with {str(triple)[:80]}: {EXPECTED}")


def check_declared(declared: Declared, settings: ClientSettings, takes: Collection[str]) -> tuple[str, ...]:
    """Check that the declared steps reveal no more than those that the settings allow.

    `takes` has the names of the parameters of `train`. The result has a note for the user if steps are declared in a
    run without `example_privacy`, which computes no epsilon from them. Otherwise it is empty.

    Raises:
        Misused: they reveal more, are missing, or were not announced by a parameter of `train`.
    """
    privacy = settings.example_privacy
    if declared and DP_SGD not in takes:
        raise Misused(f"train declares steps of DP-SGD: expected the parameter {DP_SGD}, which announces that to sites")
    if privacy is None:
        uncounted = "train declares steps of DP-SGD, but the run has no epsilon per example, which it gets with"
        return (f"{uncounted} {_options_for(declared)}",) if declared else ()
    if not declared:
        raise Misused(f"the round has example_privacy, but train declares no steps of DP-SGD: {EXPECTED}")
    if not is_dominated(declared, allowed := [(privacy, settings.steps or 0)]):
        raise Misused(
            f"train declares {_words(declared)}, which reveals more than the round's {_words(allowed)}: train as "
            f"`{DP_SGD}` says, or start a run with {_options_for(declared)}"
        )
    return ()


def _options_for(declared: Declared) -> str:
    """Return the options of a run whose rounds allow these steps."""
    noise = min(one.noise_multiplier for one, _ in declared)
    rate = max(one.sampling_rate for one, _ in declared)
    return f"--example-noise-multiplier {noise} --sampling-rate {rate} --steps {sum(steps for _, steps in declared)}"


def _words(declared: Declared) -> str:
    """Describe the first kind of steps for a message, and mention whether there are others."""
    (first, steps), *others = declared
    words = f"{steps:,} steps with noise {first.noise_multiplier:g} at sampling rate {first.sampling_rate:g}"
    return f"{words}, and further steps" if others else words


@contextmanager
def _secretly_seeded() -> Iterator[None]:
    """Fill the global generators of Python, NumPy and PyTorch from the operating system for the block.

    A seed would not do: NumPy and PyTorch keep 32 bits of it,
    and one who sees an update could try them all to remove its noise.

    Raises:
        Misused: the block has imported PyTorch only after its start, or has seeded it again.
    """
    # The seed is replaced at once. `seeded` is used because it restores the generators after the block.
    with seeded(0):
        random.seed(secrets.token_bytes(32))
        np.random.seed(_secret_words())
        if (torch := sys.modules.get("torch")) is not None:
            _fill(torch)
        # PyTorch reports its last seed, so another value after the block shows that `train` has seeded it.
        seed = None if torch is None else torch.initial_seed()
        yield
        if torch is None and "torch" in sys.modules:
            raise Misused(
                "torch is imported within train: import it at the top of the file, so that its noise is secret"
            )
        if torch is not None and torch.initial_seed() != seed:
            raise Misused(
                "train seeds torch, so others could repeat its noise and remove it: leave the generator as it is"
            )


def _secret_words() -> npt.NDArray[np.uint32]:
    """Return a whole state of a Mersenne Twister from the operating system's random source."""
    return np.frombuffer(secrets.token_bytes(4 * WORDS), np.uint32)


def _fill(torch: Any) -> None:
    """Overwrite the whole state of PyTorch's generator with secret bits."""
    torch.manual_seed(secrets.randbits(64))  # the generators of GPUs keep all these bits
    state = torch.get_rng_state()
    if len(state) != TORCH_STATE:
        raise Misused(f"the generator of torch {torch.__version__} cannot be seeded in secret: use version 2.13")
    state.numpy()[TORCH_WORDS : TORCH_WORDS + 8 * WORDS].view(np.uint64)[:] = _secret_words()
    torch.set_rng_state(state)
