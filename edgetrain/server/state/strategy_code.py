"""Read the source of a user's strategy.

A *strategy* decides how updates become the next model. A user's own is a Python file in ModelsBucket, and `code` in its
settings is that file's SHA-256. The clients' settings have a `code` only if they run a part of the same file.
"""

from edgetrain import keys
from edgetrain.contracts import RunRecord, StrategySettings
from edgetrain.errors import ObjectNotFound, StrategyInvalid
from edgetrain.storage.base import ObjectStore, read_verified


def read_strategy_code(models: ObjectStore, settings: StrategySettings) -> bytes:
    """Return the source that a run's input names by its SHA-256; empty for a built-in strategy.

    Raises:
        StrategyInvalid: it is not stored.
        DataInvalid: the stored bytes differ.
    """
    if settings.code is None:
        return b""
    try:
        return read_verified(models, keys.strategy_file(settings.code), settings.code)
    except ObjectNotFound as error:
        raise StrategyInvalid(
            f"strategy.code is {settings.code}: ModelsBucket does not have this file: "
            "start the run with `edgetrain federate --strategy FILE`, which stores it"
        ) from error


def read_client_code(models: ObjectStore, run: RunRecord) -> bytes:
    """Return the source of a user's strategy if clients run a part of it, otherwise nothing.

    Raises as `read_strategy_code` does.
    """
    client_side = run.client.strategy
    return b"" if client_side is None or client_side.code is None else read_strategy_code(models, run.input.strategy)
