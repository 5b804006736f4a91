"""The header `User-Agent`, in which a device or a site names its release of Edgetrain."""

import re
from collections.abc import Mapping
from typing import Final

from edgetrain import __version__, limits

USER_AGENT: Final = f"edgetrain/{__version__}"
#: Matches a `User-Agent` such as `edgetrain/1.2.0`, and captures the release, which has the characters of PEP 440. The
#: names of other products may follow after a space.
_NAMED: Final = re.compile(rf"edgetrain/([0-9][0-9A-Za-z.+!-]{{0,{limits.SOFTWARE_CHARACTERS - 1}}})(?: |\Z)")


def software_of(headers: Mapping[str, str]) -> str | None:
    """Return the release of Edgetrain in a request's `User-Agent`. The names in `headers` are in lower case.

    Return None for any other text, as other programs send it.
    """
    match = _NAMED.match(headers.get("user-agent", ""))
    return None if match is None else match[1]
