"""Reword the errors, notes and verdicts of the API's functions when a program has called them, and not a command.

Edgetrain's messages are written once, for the command line: "give --rounds 5". A Python user should read `rounds=5`
instead (ADR 28). The decorator `word_for_python` marks the API's boundary. While a decorated call runs, its notes are
reworded, and so are its error and the sentences in its result. `rewording.py` changes the text, with the words of
`vocabulary.py`. The same wrapper copies the data at `s3://` addresses, and names the copies by these.

A *program* here is a user's Python code, as opposed to Edgetrain's command line. *Advice* is the part of a message that
names an option or a command. A *document* is a pydantic model that the API returns.
"""

import inspect
import os
from collections.abc import Callable, Generator, Iterator, Mapping
from contextlib import closing, contextmanager
from dataclasses import dataclass, is_dataclass, replace
from functools import wraps
from typing import Any, Final, cast

from pydantic import BaseModel

from edgetrain.common.entrances import REWORDING, is_command_running
from edgetrain.common.text.addresses import with_addresses
from edgetrain.datasets.options import DataOptions
from edgetrain.errors import EdgetrainError
from edgetrain.sdk.arguments.addresses import call_with_copies
from edgetrain.sdk.wording.rewording import reword
from edgetrain.sdk.wording.vocabulary import Role, choose_vocabulary

#: The fields of results that have Edgetrain's sentences. Other texts stay as they are, since they may be a user's own.
SENTENCES: Final = frozenset(
    {"notes", "caveats", "summary", "advice", "warning", "warnings", "remarks", "reason", "why", "not_uploaded"}
)
#: The field with a stored record, such as one of a site's log. It is evidence, and stays as it was written.
RECORD: Final = "record"
#: The attribute that `word_for_python` sets on the functions and classes that it has decorated.
MARK: Final = "_words_for_python"


def word_for_python[Public: Callable[..., Any]](role: Role = "operator") -> Callable[[Public], Public]:
    """Return a decorator for a public function, or for a class with all its public methods.

    `role` says whose program calls it: that of an operator, a site's owner or a device's owner. A command in a message
    is rewritten as a Python call only if it is that role's. Commands that other people have to run stay as they are.
    """

    def decorate(public: Public) -> Public:
        if not inspect.isclass(public):
            return cast("Public", _wrap(public, role))
        for name, method in inspect.getmembers(public, inspect.isfunction):
            if name == "__init__" or not name.startswith("_"):
                setattr(public, name, _wrap(method, role))
        setattr(public, MARK, True)
        return public

    return decorate


def _wrap(function: Callable[..., Any], role: Role) -> Callable[..., Any]:
    """Return a wrapper that rewords the notes, the error and the result of `function`."""

    @wraps(function)
    def call_from_python(*unnamed: Any, **named: Any) -> Any:
        if is_command_running() or REWORDING.get() is not None:  # only a program's outermost call rewords
            return function(*unnamed, **named)
        call = _Call(function, role, (unnamed, named))
        with call.enter():
            # A site's `data` is written into its policy, and stays an address.
            result = function(*unnamed, **named) if role == "site" else call_with_copies(function, unnamed, named)
        return call.reword_result(result)

    setattr(call_from_python, MARK, True)
    return call_from_python


@dataclass(frozen=True)
class _Call:
    """One outermost call of the API by a program, and the rewording that belongs to it.

    The parameters of `function` decide which options become keywords. `arguments` is the pair of the call's positional
    and keyword arguments, whose texts are never reworded if a message quotes them.
    """

    function: Callable[..., Any]
    role: Role
    arguments: object

    @contextmanager
    def enter(self) -> Iterator[None]:
        """Reword the notes and the error of the block."""
        # This context variable makes the rewording available to the code that shows notes, and tells nested calls that
        # they need not reword.
        token = REWORDING.set(self.reword_text)
        try:
            yield
        except EdgetrainError as error:
            self._reword_error(error)
            raise
        finally:
            REWORDING.reset(token)

    def reword_text(self, text: str) -> str:
        """Return a message in the words of this call.

        A message that begins with a line break is a listing, such as a task's file, and stays as it is.
        """
        text = with_addresses(text)
        if not _may_advise(text) or text.startswith("\n"):
            return text
        words = choose_vocabulary(self.role, inspect.signature(self.function).parameters)
        # The text may be of a subclass of `str`, such as `Detail`, and stays one.
        return type(text)(reword(text, words, {*_find_own_texts(self.arguments)}))

    def reword_result(self, result: Any) -> Any:
        """Return what the call has returned, with its sentences reworded."""
        if inspect.isgenerator(result):
            return self._reword_items(result)
        if isinstance(result, EdgetrainError):
            self._reword_error(result)
        # An object of one of the API's own classes is changed in place. Dataclasses and documents are copied.
        elif hasattr(type(result), MARK):
            vars(result).update(self._reword_fields(result))
        elif is_dataclass(result) and not isinstance(result, type):
            changes = self._reword_fields(result)
            return replace(result, **changes) if changes else result
        return self._reword_value(result, is_sentence=False)

    def _reword_error(self, error: EdgetrainError) -> None:
        """Reword an error's message in place, so that the error keeps its type and its traceback."""
        error.args = self._reword_value(error.args, is_sentence=True)

    def _reword_items(self, items: Generator[Any, Any, Any]) -> Iterator[Any]:
        """Yield a generator's items, reworded.

        The rewording is in force only while the generator computes an item. Between items the program runs, and its
        other calls of the API must count as outermost ones.
        """
        end = object()
        with closing(items):
            while True:
                with self.enter():
                    item = next(items, end)
                if item is end:
                    return
                yield self.reword_result(item)

    def _reword_value(self, value: Any, *, is_sentence: bool) -> Any:
        """Reword a text, a document, or a list or tuple of them. If nothing changes, return the same object.

        Texts are reworded only if `is_sentence`. In a document, each field's name decides that (`SENTENCES`).
        """
        if isinstance(value, str):
            return self.reword_text(value) if is_sentence else value
        if isinstance(value, BaseModel):
            changes = self._reword_fields(value)
            return value.model_copy(update=changes) if changes else value
        # The exact type excludes named tuples, which cannot be built from a list. Only the first item is checked, so
        # a long list of numbers is not searched.
        if type(value) in (list, tuple) and value and (is_sentence or isinstance(value[0], BaseModel)):
            items = [self._reword_value(item, is_sentence=is_sentence) for item in value]
            if any(new is not old for new, old in zip(items, value, strict=True)):
                return type(value)(items)
        return value

    def _reword_fields(self, owner: object) -> dict[str, Any]:
        """Return the new values of those public attributes of `owner` that rewording changes, by name."""
        changes = {}
        for name, old in getattr(owner, "__dict__", {}).items():
            if name.startswith("_") or name == RECORD:
                continue
            if (new := self._reword_value(old, is_sentence=name in SENTENCES)) is not old:
                changes[name] = new
        return changes


def _may_advise(text: str) -> bool:
    """Return whether a text may name an option or a command. No other text needs rewording."""
    return "--" in text or "`edgetrain " in text


def _find_own_texts(value: object) -> Iterator[str]:
    """Yield the texts, paths and names of columns among a call's arguments that could be taken for advice."""
    if isinstance(value, str | os.PathLike):
        if _may_advise(str(value)):
            yield str(value)
    elif isinstance(value, DataOptions):
        yield from _find_own_texts(vars(value))
    elif isinstance(value, Mapping):
        yield from _find_own_texts([*value, *value.values()])
    elif isinstance(value, list | tuple):
        for item in value:
            yield from _find_own_texts(item)
    # This recognises a DataFrame without importing pandas.
    elif hasattr(value, "iloc") and hasattr(value, "columns"):
        yield from _find_own_texts([*value.columns])
