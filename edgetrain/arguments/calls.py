"""Prepare the calls that a program makes of the API, as opposed to those of Edgetrain's commands.

While such a call runs, `option("rounds", 5)` is spelled `rounds=5` in messages (`common/text/option_words.py`). The
data at `s3://` addresses are copied for the call, and its error names the copies by their addresses.
"""

import inspect
from collections.abc import Callable, Generator, Iterator
from contextlib import closing, contextmanager
from functools import wraps
from typing import Any, Final, cast

from edgetrain.arguments.addresses import call_with_copies
from edgetrain.common.entrances import is_command_running
from edgetrain.common.text.addresses import with_addresses
from edgetrain.common.text.option_words import as_flag, as_keyword, get_words, worded
from edgetrain.errors import EdgetrainError

#: The attribute that `word_for_python` sets on the functions and classes that it has decorated.
MARK: Final = "_words_for_python"


def word_for_python[Public: Callable[..., Any]](*, copies_data: bool = True) -> Callable[[Public], Public]:
    """Return a decorator for a public function, or for a class with all its public methods.

    Args:
        copies_data: Whether addresses are replaced by copies. A site's `data` goes into its policy, and so stays one.
    """

    def decorate(public: Public) -> Public:
        if not inspect.isclass(public):
            return cast("Public", _wrap(public, copies_data=copies_data))
        for name, method in inspect.getmembers(public, inspect.isfunction):
            if name == "__init__" or not name.startswith("_"):
                setattr(public, name, _wrap(method, copies_data=copies_data))
        setattr(public, MARK, True)
        return public

    return decorate


def _wrap(function: Callable[..., Any], *, copies_data: bool) -> Callable[..., Any]:
    @wraps(function)
    def call_from_python(*unnamed: Any, **named: Any) -> Any:
        # Another spelling than the default means that this call is within another one.
        if is_command_running() or get_words() is not as_flag:
            return function(*unnamed, **named)
        with _enter_call():
            result = call_with_copies(function, unnamed, named) if copies_data else function(*unnamed, **named)
        return _yield_in_call(result) if inspect.isgenerator(result) else result

    setattr(call_from_python, MARK, True)
    return call_from_python


@contextmanager
def _enter_call() -> Iterator[None]:
    """Spell options as keywords in the block, and name the copies in its error by their addresses."""
    try:
        with worded(as_keyword):
            yield
    except EdgetrainError as error:
        # In place, so that the error keeps its type and its traceback.
        error.args = tuple(with_addresses(one) if isinstance(one, str) else one for one in error.args)
        raise


def _yield_in_call(items: Generator[Any, Any, Any]) -> Iterator[Any]:
    """Yield a generator's items, each computed within the call.

    Between items the program runs, and its other calls of the API must count as outermost ones.
    """
    end = object()
    with closing(items):
        while True:
            with _enter_call():
                item = next(items, end)
            if item is end:
                return
            yield item
