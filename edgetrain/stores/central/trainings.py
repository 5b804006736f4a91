"""Find the central trainings in RunsBucket."""

from edgetrain import keys
from edgetrain.stores.base import ObjectStore


def training_ids(runs: ObjectStore) -> list[str]:
    """Return the ids of all trainings that have a record."""
    return [key.split("/")[1] for key in runs.keys(keys.TRAININGS_PREFIX) if key.endswith(f"/{keys.TRAINING_FILE}")]
