"""Call a function for several items, in threads if the calls wait."""

from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from typing import TypeVar

Item = TypeVar("Item")
Result = TypeVar("Result")


def map_at_once(function: Callable[[Item], Result], items: Iterable[Item], at_once: int) -> list[Result]:
    """Return the results in the order of the items. With `at_once` 1 no thread is started."""
    if at_once == 1:
        return list(map(function, items))
    with ThreadPoolExecutor(at_once) as pool:
        return list(pool.map(function, items))
