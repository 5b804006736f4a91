"""Recognise addresses such as `s3://bucket/prefix`, and name the local copies of objects by them.

`cloud/s3_copies.py` copies `s3://BUCKET/KEY` to `TMPDIR/edgetrain-s3-RANDOM/NUMBER/BUCKET/KEY`. So the address
follows from the path alone, in any process, and also after the copy is deleted.
"""

import os
import re
from functools import cache
from pathlib import Path
from typing import Final

from edgetrain.errors import UsageError
from edgetrain.notes import Note, keep_code

#: How the name of a folder with copies begins.
COPIES_PREFIX: Final = "edgetrain-s3-"
#: Spark and Hadoop write the last two for the same objects.
S3_SCHEMES: Final = ("s3", "s3a", "s3n")
#: `Path` folds the two slashes into one.
ADDRESS: Final = re.compile(r"(?P<scheme>[a-z][a-z0-9+-]+)://?(?P<rest>.*)", re.IGNORECASE | re.DOTALL)


def find_scheme(place: object) -> str | None:
    """Return the scheme of a text or a path that is an address, in lower case. Return None for any other value."""
    if not isinstance(place, str | os.PathLike):
        return None
    text = os.fsdecode(place)
    match = ADDRESS.fullmatch(text)
    # A local folder's name may end in a colon, too.
    if match is None or (not text.startswith(f"{match['scheme']}://") and os.path.isdir(f"{match['scheme']}:")):  # noqa: PTH112 (it never raises)
        return None
    return match["scheme"].lower()


def is_in_s3(place: object) -> bool:
    """Return whether a value is the address of an object or a prefix in S3."""
    return find_scheme(place) in S3_SCHEMES


def split_address(address: str | os.PathLike[str]) -> tuple[str, str]:
    """Return the bucket and the prefix of an address.

    Raises:
        UsageError: it is not in S3, or is not valid.
    """
    match = ADDRESS.fullmatch(os.fspath(address))
    if match is None or not is_in_s3(address):
        # The rest is not quoted, because a URL may have a password or a signature.
        raise UsageError(
            f"{find_scheme(address)}:// addresses are not read: expected a local path or s3://BUCKET/PREFIX; "
            "download the files first"
        )
    bucket, _, prefix = match["rest"].partition("/")
    has_odd_part = bool(prefix) and not {"", ".", ".."}.isdisjoint(prefix.removesuffix("/").split("/"))
    if has_odd_part or not re.fullmatch(r"[a-zA-Z0-9][\w.-]{2,254}", bucket, re.ASCII):
        raise UsageError(
            f"s3://{match['rest']} is not valid: expected s3://BUCKET/PREFIX, whose prefix has no `//`, `./` or `../`"
        )
    return bucket, prefix


def find_copies_parent() -> Path:
    """Return the folder in which the folders with copies are."""
    import tempfile  # on use, because each start of the command imports this module

    return _resolve(tempfile.gettempdir())


def with_addresses(text: str) -> str:
    """Return a text with the path of each copy replaced by its address."""
    if COPIES_PREFIX not in text:
        return text
    top = re.escape(str(find_copies_parent() / COPIES_PREFIX))
    named = re.sub(rf"{top}\w+/\d+/", "s3://", text)
    # A subclass of `str`, such as `Detail`, says how the text is shown.
    return keep_code(named, text) if isinstance(text, Note) else type(text)(named)


def find_address(path: Path) -> str | None:
    """Return the address of a file or a folder that is a copy, without a final slash. Return None for other paths."""
    text = with_addresses(str(path))
    return text if text.startswith("s3://") else None


@cache
def _resolve(folder: str) -> Path:
    """Return a folder's real path. It is remembered, because a device names each of its files at every look."""
    return Path(folder).resolve()
