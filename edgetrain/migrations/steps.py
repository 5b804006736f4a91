"""Run numbered steps that bring stored data to today's format, and continue them after an interruption."""

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass

from edgetrain import __version__
from edgetrain.errors import DataInvalid


@dataclass(frozen=True)
class Step[Store]:
    """One change of stored data. It only adds, or else backs up first, and it may be repeated at any point.

    `run` gets the store, and the last position that it has yielded before an interruption. A long step yields a
    position after each page of work, and a short one returns None.
    """

    number: int
    summary: str
    run: Callable[[Store, str | None], Iterable[str] | None]


@dataclass(frozen=True)
class Progress:
    """The number of the last finished step, the position within the next one, and the release that got there."""

    step: int = 0
    position: str | None = None
    release: str = __version__


def parse_release(release: str) -> tuple[int, ...]:
    """Return the numbers by which releases are ordered: (0, 10, 1) for `0.10.1`."""
    return tuple(int(number) for number in re.findall(r"\d+", release)[:3])


def find_due[Store](steps: Sequence[Step[Store]], progress: Progress, name: str) -> list[Step[Store]]:
    """Return the steps that the data called `name` still need.

    Raises:
        DataInvalid: the data are newer than this program.
    """
    last = max((step.number for step in steps), default=0)
    if progress.step + (progress.position is not None) > last:
        release = "a later release" if progress.release == __version__ else f"{progress.release} or later"
        raise DataInvalid(
            f"Edgetrain {progress.release} has written {name}, and {__version__} cannot read that format: "
            f"install {release}"
        )
    return [step for step in steps if step.number > progress.step]


def migrate[Store](store: Store, steps: Sequence[Step[Store]], progress: Progress, name: str) -> Iterator[Progress]:
    """Run the steps that are due. The caller stores each progress that this yields, and may stop after any."""
    for step in find_due(steps, progress, name):
        for position in step.run(store, progress.position) or ():
            yield Progress(progress.step, position)
        progress = Progress(step.number)
        yield progress
