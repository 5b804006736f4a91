"""Patterns in policies: wildcards, ARNs, and policy variables.

A variable's value may contain `*`, `?` or `:`, which must not act as wildcards or separators. So `filled` replaces them
with private-use characters (`MASKS`), and they become literal characters again when the pattern is compiled.
"""

import re
from collections.abc import Mapping
from functools import lru_cache
from typing import Final

#: The context of a request: condition keys in lower case -> one or several values.
Context = Mapping[str, str | tuple[str, ...]]

#: A policy variable, with or without a default: `${aws:PrincipalTag/client}`, `${aws:username, 'nobody'}`.
VARIABLE: Final = re.compile(r"\$\{\s*([^},\s]*)\s*(?:,\s*'([^']*)'\s*)?\}")
#: Variables that stand for a special character.
LITERALS: Final = frozenset({"*", "?", "$"})
#: Special characters of patterns -> their replacement while they are part of a value.
#: No text contains the replacements.
MASKS: Final = {"*": "\ue000", "?": "\ue001", ":": "\ue002"}
MASKED: Final = str.maketrans(MASKS)
UNMASKED: Final = str.maketrans({mask: character for character, mask in MASKS.items()})
#: arn:partition:service:region:account:resource
ARN_PARTS: Final = 6
#: The number of compiled patterns that each of the two caches keeps.
CACHED: Final = 1 << 14


def matches(pattern: str, text: str, *, any_case: bool = False) -> bool:
    """Match IAM's wildcards: `*` for any characters, `?` for one."""
    return _compiled(pattern, any_case).fullmatch(text) is not None


def matches_arn(pattern: str, arn: str) -> bool:
    """Return whether an ARN pattern matches an ARN, or the `*` of an action without a resource."""
    return pattern == "*" or _compiled_arn(pattern).fullmatch(arn) is not None


def has_variable(pattern: str) -> bool:
    return "${" in pattern


def filled(pattern: str, context: Context) -> str | None:
    """Replace the variables of a pattern by the request's values.

    Special characters in the values are matched literally.

    Returns None if the request lacks a single value for a variable; such a pattern never matches.
    """
    missing = False

    def value(match: "re.Match[str]") -> str:
        nonlocal missing
        name = match[1]
        default = match[2]
        known = name if name in LITERALS else context.get(name.lower(), default)
        if not isinstance(known, str):
            missing = True
            return ""
        return known.translate(MASKED)

    text = VARIABLE.sub(value, pattern)
    return None if missing else text


def plain(pattern: str) -> str:
    """Convert the result of `filled` to a plain text for comparisons."""
    return pattern.translate(UNMASKED)


@lru_cache(maxsize=CACHED)
def _compiled(pattern: str, any_case: bool) -> "re.Pattern[str]":
    return re.compile(_expression(pattern, ".*"), re.DOTALL | (re.IGNORECASE if any_case else 0))


@lru_cache(maxsize=CACHED)
def _compiled_arn(pattern: str) -> "re.Pattern[str]":
    """Compile an ARN pattern part by part: wildcards match colons in the last part only."""
    parts = pattern.split(":", ARN_PARTS - 1)
    # A shorter pattern, such as `arn:aws:s3:*`, is matched as one text, so that its wildcard covers the other parts.
    if len(parts) < ARN_PARTS:
        return _compiled(pattern, False)
    *first, last = parts
    within = [_expression(part, "[^:]*") for part in first]
    return re.compile(":".join([*within, _expression(last, ".*")]), re.DOTALL)


def _expression(pattern: str, any_characters: str) -> str:
    wild = {"*": any_characters, "?": "."}
    return "".join(wild.get(character) or re.escape(character.translate(UNMASKED)) for character in pattern)
