"""Expand paths that users type."""

import os
from pathlib import Path

from edgetrain.common.text.addresses import find_scheme, split_address
from edgetrain.errors import UsageError


def from_home(path: str | Path) -> Path:
    """Replace a leading `~` by the home folder, and `~user` by another user's, as a shell does.

    If there is no such user, the path stays unchanged.

    Raises:
        UsageError: it is an address, such as `s3://bucket/out`, which would otherwise become a local folder `s3:`.
    """
    if (scheme := find_scheme(path)) is not None:
        raise UsageError(f"an address ({scheme}://) is given where only a local file or folder can be: expected a path")
    return Path(os.path.expanduser(path))  # noqa: PTH111 (Path.expanduser raises where there is no such user)


def parse_place(place: str | Path) -> Path | str:
    """Return a local path as `from_home` does, and an address as the text `s3://BUCKET/PREFIX`.

    Raises:
        UsageError: it is an address that is not in S3, or is not valid.
    """
    return from_home(place) if find_scheme(place) is None else "s3://{}/{}".format(*split_address(place))
