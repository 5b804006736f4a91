"""Converts errors of `localcloud` to Edgetrain's, with Edgetrain's commands in the messages."""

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
        remedy = (error.remedy and REMEDIES.get(type(error))) or error.remedy
        if isinstance(error, PackageMissing):
            remedy = install_command()
        raise kind(f"{error.fact}: {remedy}" if remedy else error.fact) from error
