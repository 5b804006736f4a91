"""Record that a version's epsilon no longer holds, because somebody has forced a use of the data without noise.

A manifest may be signed, so it stays as it was published, and the *lapse* is an object next to it. Whoever shows a
version's epsilon, or derives another version from it, reads the manifest through `apply_lapse`.
"""

from collections.abc import Callable

from edgetrain import keys
from edgetrain.contracts import Manifest
from edgetrain.contracts.privacy.uses import EpsilonLapse
from edgetrain.errors import ObjectNotFound
from edgetrain.storage.base import ObjectStore, parse_record, write_record


def record_lapse(models: ObjectStore, version: Manifest, why: str) -> None:
    """End a version's epsilon. `why` is worded to follow "because", and an earlier reason stays."""
    write_record(models, keys.model_file(version.task, version.version, keys.LAPSE_FILE), EpsilonLapse(why=why))


def apply_lapse(version: Manifest, get: Callable[[str], bytes]) -> Manifest:
    """Return the manifest, with the reason in place of its epsilon if that has lapsed. `get` reads ModelsBucket."""
    if not version.lineage.is_private:
        return version
    key = keys.model_file(version.task, version.version, keys.LAPSE_FILE)
    try:
        lapse = parse_record(get(key), key, EpsilonLapse)
    except ObjectNotFound:
        return version
    lineage = version.lineage.without_epsilons()
    unprotected = {"unprotected": lapse.why}
    if (privacy := lineage.privacy) is not None:
        privacy = privacy.model_copy(update={"origins": privacy.origins.model_copy(update=unprotected)})
    if (uses := lineage.example_uses) is not None:
        uses = uses.model_copy(update=unprotected)
    lineage = lineage.model_copy(update={"privacy": privacy, "example_uses": uses})
    return version.model_copy(update={"lineage": lineage})
