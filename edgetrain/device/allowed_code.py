"""The Python files of an operator that a device's owner allows to run."""

import re

from edgetrain.errors import UsageError
from edgetrain.runtime.trainers.code import Code
from edgetrain.text.paths import from_home


def sha256_of_code(given: str) -> str:
    """Return the hash of a file, or the one that is given in its place. It covers what the file imports from its folder, and its `files`.

    Raises:
        UsageError: it is neither.
        TaskInvalid: the file's `files` are invalid.
    """
    if re.fullmatch("[0-9a-f]{64}", given.strip().lower()):
        return given.strip().lower()
    try:
        return Code.of_file(from_home(given)).sha256
    except OSError as error:
        raise UsageError(
            f"--allow-code is {given!r}: expected a file ({error.strerror}), or its SHA-256 of 64 hex digits"
        ) from error
