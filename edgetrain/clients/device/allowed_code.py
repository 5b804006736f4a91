"""Identify the operator's Python files that a device's owner allows to run (`--allow-code`)."""

import re
from typing import NamedTuple

from edgetrain.common.text.paths import from_home
from edgetrain.errors import UsageError
from edgetrain.models.runtime.trainers.code import Code
from edgetrain.models.runtime.trainers.definitions import may_read


class AllowedCode(NamedTuple):
    """A Python file that the device may run.

    Attributes:
        sha256: One hash of the file, of what it imports from its folder, and of the further files that it lists under
            the name `files`.
        may_read: Whether it may be a trainer (a user's own training code) that reads the device's data itself, and does
            not get them as arrays. It is true if only a hash was given, because the source is then unknown.
    """

    sha256: str
    may_read: bool


def identify_code(given: str) -> AllowedCode:
    """Describe a file without executing it, or the hash that is given in its place.

    Raises:
        UsageError: it is neither.
        TaskInvalid: the file's `files` are invalid.
    """
    if re.fullmatch("[0-9a-f]{64}", given.strip().lower()):
        return AllowedCode(given.strip().lower(), may_read=True)
    try:
        code = Code.of_file(from_home(given))
    except OSError as error:
        raise UsageError(
            f"--allow-code is {given!r}: expected a file ({error.strerror}), or its SHA-256 of 64 hex digits"
        ) from error
    return AllowedCode(code.sha256, may_read(code.main, code.files))
