"""A version without the names of its sites, for devices and for people without a role.

This module does not import NumPy.

A version's *manifest* lists its files, and its *lineage* is the part of the manifest that records how it was
trained. A promotion's *audience* is a sentence on who can query the live version, and may name sites.
"""

import json
import re
from collections.abc import Collection, Mapping
from typing import Any

from edgetrain import keys
from edgetrain.contracts.records import RunPromotion
from edgetrain.migrations.records.manifests import unpack_sites

#: The entry of a lineage that names the sites, and the one that replaces it.
SITES = "sites"
SITE_COUNT = "site_count"


def anonymize_lineage(lineage: Mapping[str, Any]) -> dict[str, Any]:
    """Return a lineage's JSON with the number of its sites in place of their names."""
    others = {name: value for name, value in lineage.items() if name != SITES}
    return others | ({SITE_COUNT: len(unpack_sites(lineage[SITES]))} if SITES in lineage else {})


def anonymize_manifest(stored: bytes) -> bytes:
    """Return a stored manifest without the names of sites.

    Stored signatures cover the result, so its bytes must never change.
    """
    manifest = json.loads(stored)
    if SITES not in manifest["lineage"]:
        return stored
    return json.dumps(manifest | {"lineage": anonymize_lineage(manifest["lineage"])}, separators=(",", ":")).encode()


def choose_signature_file(stored: bytes, offered: bytes) -> str:
    """Return the name of the file that signs the `offered` manifest, which may lack the `stored` one's site names."""
    return keys.SIGNATURE_FILE if offered == stored else keys.PUBLIC_SIGNATURE_FILE


def anonymize_promotion(promotion: RunPromotion) -> RunPromotion:
    """Return the outcome of a run's promotion without the fields that may name sites."""
    # `anonymous_audience` is missing if the audience names no sites.
    audience = promotion.anonymous_audience or promotion.audience
    return promotion.model_copy(update={"audience": audience, "anonymous_audience": None, "cause": None})


def anonymize_reason(why: str | None, sites: Collection[str]) -> str | None:
    """Return why a round has no metrics, or a general sentence if that names one of its sites."""
    is_naming = why is not None and not set(re.findall(r"[\w-]+", why)).isdisjoint(sites)
    return "the sites' tallies have no sum; the run's report says why" if is_naming else why
