"""Read the manifests of all releases, and keep new ones readable for the devices and pages of 0.8.

A stored manifest is hashed and signed, so it is never rewritten for its format. These functions take its parsed JSON.

The clients of 0.8 refuse a manifest with another field at its top, and read these entries of its `lineage`:
`doubt_score`, `device_memory_mb`, `min_score`, `solved_layer` and `client_means`; its pages read the origin. They test
whether an entry is present, so one that does not apply is left out, and is not null.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from edgetrain import keys


def read_manifest(stored: Any) -> Any:
    """Return a manifest with its `client_means`. Before 0.4, all metrics of a trainer were such means."""
    match stored:
        case {"lineage": {**lineage}, "files": [*files], "metrics": {**metrics}} if "client_means" not in lineage:
            if any(isinstance(file, Mapping) and file.get("name") == keys.TRAINER_FILE for file in files):
                return {**stored, "lineage": {**lineage, "client_means": [*metrics]}}
    return stored


def read_lineage(stored: Any) -> Any:
    """Return a lineage with a list of its sites, and with all results inside its assessment.

    0.8 has stored an assessment's `heads` next to it, and its `trades` and `miscalibration` in `probabilities`.
    """
    if not isinstance(stored, Mapping):
        return stored
    lineage = dict(stored)
    if isinstance(sites := lineage.get("sites"), str):
        lineage["sites"] = unpack_sites(sites)
    match lineage:
        case {"assessment": {**assessment}, "probabilities": {**probabilities}}:
            lineage["assessment"] = assessment | probabilities
            del lineage["probabilities"]
    match lineage:
        case {"assessment": {**assessment}, "heads": heads}:
            lineage["assessment"] = assessment | {"heads": heads}
            del lineage["heads"]
    return lineage


def pack_sites(sites: Sequence[str]) -> str:
    """Return a lineage's `sites` as the one text that scripts for 0.8 get. No site has a comma in its name."""
    return ",".join(sites)


def unpack_sites(packed: str) -> list[str]:
    """Return the names in a stored lineage's `sites`."""
    return packed.split(",")


def read_unmeasured(stored: Any) -> Any:
    """Return why a detector has no results on its training images. `earlier` has stood for an unknown reason."""
    return None if stored == "earlier" else stored


def read_private_results(stored: Any) -> Any:
    """Return a private model's results with today's fields for the sites that have sent no score histogram."""
    if not isinstance(stored, Mapping) or "earlier_sites" not in stored:
        return stored
    results = dict(stored)
    sites = results.pop("earlier_sites")
    return results | {"lacks_histogram": bool(sites), "sites_without_histogram": sites}
