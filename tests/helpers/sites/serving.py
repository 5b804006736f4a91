"""Let sites on servers work in this process."""

import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor

import edgetrain


def while_serving(sites: Sequence[edgetrain.Site], call: Callable):
    """Return the result of a call, during which the sites do their work."""
    with ThreadPoolExecutor(1) as pool:
        result = pool.submit(call)
        while not result.done():
            for site in sites:
                site.serve(once=True)
            time.sleep(0.1)
        return result.result()
