"""Convert errors of `localcloud` to Edgetrain's, with Edgetrain's commands in the messages.

Code that calls `localcloud`, the embedded cloud, does so within `translated_errors`, as in `embedded.py` and
`process.py`.

`localcloud` knows nothing of Edgetrain. Each of its errors has a `fact`, which says what is wrong, and may have a
`remedy`, which may name its own command line. `edgetrain/errors.py` must have a class of the same name for each error
in `localcloud/errors.py`, except for those in `NAMES`.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from edgetrain import errors
from edgetrain.common.installation import install_command
from localcloud.errors import CloudAlreadyRunning, CloudNotRunning, LocalCloudError, PackageMissing

#: Errors whose class has a different name in Edgetrain.
NAMES: Final[dict[type[LocalCloudError], type[errors.EdgetrainError]]] = {PackageMissing: errors.ExtraMissing}
#: Suggested fixes that replace those with commands of `localcloud`.
REMEDIES: Final[dict[type[LocalCloudError], str]] = {
    CloudAlreadyRunning: "stop it with `edgetrain down`, or choose another --data-dir",
    CloudNotRunning: "start one with `edgetrain up`",
}


@contextmanager
def translated_errors() -> Iterator[None]:
    """Raise Edgetrain's error instead of one of `localcloud`."""
    try:
        yield
    except LocalCloudError as error:
        kind = NAMES.get(type(error)) or getattr(errors, type(error).__name__)
        remedy = error.remedy
        if isinstance(error, PackageMissing):
            # The package is one of Edgetrain's dependencies, and this command installs all of them.
            remedy = install_command()
        elif remedy:
            # Only an existing remedy is replaced: an error without one stays without.
            remedy = REMEDIES.get(type(error), remedy)
        raise kind(f"{error.fact}: {remedy}" if remedy else error.fact) from error
