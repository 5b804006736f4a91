"""Rewrite the commands and options in a message as Python's calls and keywords, for `boundary.py`.

For example, `--rounds 5` becomes `rounds=5`, and the command `edgetrain runs list` in backticks becomes
`deployment.runs()`. One regular expression finds users' own text, code in backticks and options, in this order of
precedence, so that nothing inside a quotation is changed.

A `Vocabulary` maps options to `keywords`, and commands to `calls`, which have `{}` in place of their arguments. Its
`own` are further keywords of the running call, for options that a message names without a command. A `Keyword` has a
`constant` if its option is a switch: the value that the switch stands for.
"""

import json
import re
import shlex
from collections.abc import Collection, Mapping, Sequence
from typing import Final

from edgetrain.sdk.wording.vocabulary import OF_COMMANDS, Keyword, Vocabulary

#: Words that go on with the sentence after an option. Any other word there is its value.
PROSE: Final = (
    "allows|also|and|applies|are|as|at|below|both|can|cannot|chooses|declares|does|exclude|expects|for|gives|goes|has|hides"
    "|if|in|is|it|keeps|lacks|leaves|limits|lists|may|names|needs|nor|nothing|of|only|or|refines|says|skips|takes|than|that"
    "|to|trains|when|with|without"
)
#: A value in a shell's quotes, or a word without the punctuation after it.
VALUE: Final = r"""(?:'[^']*'|"'")+|(?!--)[^\s`()]*(?:\.\.\.|[^\s`().,;:])"""
# An option at the start of the text, or after a space or an opening bracket. Its groups are the `value` that follows
# it, unless that is a word of `PROSE`; `other`, a second value after "or"; and `more`, which is set if another option
# follows, so that the keywords need a comma between them.
OPTION: Final = (
    rf"(?<![^\s(])(?P<option>--[a-z][a-z-]*)(?![\w/=-]|\.\w)"
    rf"(?: (?!(?:{PROSE})(?:[.,;:]?\s|[.,;:]?$))(?P<value>{VALUE})(?: or (?P<other>[a-z][a-z-]*))?)?"
    r"(?P<more>(?= --))?"
)
#: Users' own text: names and cells in quotes, and the errors of their code.
QUOTED: Final = r"""(?<!\w)(?:'[^'\n]*'|"[^"\n]*")(?!\w)|\b(?!UsageError)\w*(?:Error|Exception|Exit): .*"""
CODE: Final = r"`(?P<code>[^`\n]+)`"
#: A field of a run's input, followed by its keyword of the same name.
NAMED_TWICE: Final = re.compile(r"\b(\w+) \(\1=\)")
NUMBER: Final = re.compile(r"-?(0|[1-9]\d*)(\.\d+)?(e[-+]?\d+)?")
#: What stands for the reader's own value.
PLACEHOLDERS: Final = frozenset(
    {"N", "NAME", "DIR", "FILE", "DAYS", "ID", "EPSILON", "IMAGE", "KEY", "CLIENT", "TASK", "VERSION"}
)


def reword(text: str, words: Vocabulary, own_texts: Collection[str] = ()) -> str:
    """Return a message for Python.

    Quotations and the user's `own_texts` stay, and so does whatever Python has no word for.
    """

    def replace(found: re.Match[str]) -> str:
        if found["code"]:
            return f"`{_reword_code(found['code'], words) or found['code']}`"
        return _reword_option(found, words) if found["option"] else found[0]

    # The longest text comes first, so that a shorter one cannot match only its beginning.
    own = [rf"{re.escape(one)}(?![\w-])" for one in sorted(own_texts, key=len, reverse=True)]
    reworded = re.sub("|".join([*own, QUOTED, CODE, OPTION]), replace, text)
    # "rounds (--rounds)" has become "rounds (rounds=)", of which the name is enough.
    return NAMED_TWICE.sub(r"\1", reworded)


def _reword_option(match: re.Match[str], words: Vocabulary) -> str:
    """Return the keyword for an option in a sentence."""
    keyword = words.keywords.get(match["option"]) or words.own.get(match["option"])
    if keyword is None:
        return match[0]
    value = match["value"]
    if keyword.constant is not None and value is not None:  # a switch has none, so this word belongs to the sentence
        return f"{keyword.name}={keyword.constant}" + match[0].removeprefix(match["option"])
    values = [] if value is None else _split(value) or [value]
    written = _format_keyword(keyword, values, blank="")
    if (other := match["other"]) is not None:
        return f'{written} or "{other}"' if other in keyword.choices else f"{written} or {other}"
    return written if match["more"] is None else f"{written},"


def _reword_code(code: str, words: Vocabulary) -> str | None:
    """Return a command or options in backticks as Python; None for other code, and if Python lacks a part of it."""
    typed = _split(code)
    if code.startswith("--"):
        return _format_arguments(typed, {**words.own, **words.keywords}, blank="")
    if typed[:1] != ["edgetrain"]:
        return None
    for command, call in words.calls.items():
        if (rest := _remove_command(typed[1:], command)) is not None:
            arguments = _format_arguments(rest, {**words.keywords, **OF_COMMANDS.get(command, {})}, blank="...")
            return None if arguments is None else call.format(arguments)
    return None


def _split(code: str) -> list[str]:
    """Return the words as a shell reads them; none if it cannot, because a quote is open."""
    try:
        return shlex.split(code)
    except ValueError:
        return []


def _remove_command(typed: Sequence[str], command: str) -> list[str] | None:
    """Return the words besides those of a command, whose options may be anywhere; None if they are another command."""
    names = command.partition(" --")[0].split()
    if typed[: len(names)] != names or not {*command.split()} <= {*typed}:
        return None
    rest = [*typed]
    for word in command.split():
        rest.remove(word)
    return rest


def _format_arguments(typed: Sequence[str], keywords: Mapping[str, Keyword], *, blank: str) -> str | None:
    """Return the arguments of a call; None if an option has no keyword."""
    unnamed: list[str] = []
    named: dict[Keyword, list[str]] = {}
    # The list that gets the next plain word: the values of an option that still waits for one, or else `unnamed`.
    receiver = unnamed
    for word in typed:
        if not re.match(r"--?[a-z]", word):
            receiver.append(word)
            receiver = unnamed
            continue
        option, _, value = word.partition("=")
        if (keyword := keywords.get(option)) is None:
            return None
        values = named.setdefault(keyword, [])
        if value:
            values.append(value)
        receiver = unnamed if value or keyword.constant else values
    # The first argument is taken for a name, so it is quoted even if it has only digits.
    arguments = [_format_value(word, is_text=place == 0) for place, word in enumerate(unnamed)]
    arguments += [_format_keyword(keyword, values, blank=blank) for keyword, values in named.items()]
    return ", ".join(arguments)


def _format_keyword(keyword: Keyword, values: Sequence[str], *, blank: str) -> str:
    """Return `name=value`, with a list for several values, and `blank` for none."""
    written = ", ".join(_format_value(value, is_text=keyword.is_text) for value in values)
    if len(values) > 1:
        written = f"[{written}]"
    return f"{keyword.name}={keyword.constant or written or blank}"


def _format_value(word: str, *, is_text: bool) -> str:
    is_number = not is_text and NUMBER.fullmatch(word) is not None
    # JSON's notation of a text is also a string literal in Python.
    return word if is_number or word in PLACEHOLDERS else json.dumps(word, ensure_ascii=False)
