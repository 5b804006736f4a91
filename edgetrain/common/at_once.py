"""Call a function for several items in threads, for work that mostly waits, such as requests to S3."""

from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor


def map_at_once[Item, Result](function: Callable[[Item], Result], items: Iterable[Item], at_once: int) -> list[Result]:
    """Return `function(item)` for all items, in their order, with up to `at_once` calls at the same time.

    If `at_once` is 1, no thread is started.
    """
    if at_once == 1:
        return list(map(function, items))
    with ThreadPoolExecutor(at_once) as pool:
        return list(pool.map(function, items))
