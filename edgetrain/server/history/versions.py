"""Describe a published version, for the API, the commands and Python.

A version's *manifest* lists its files and metrics, and its *lineage* records how it was trained.
"""

from collections.abc import Callable

from edgetrain.contracts import DataIndex, Lineage, Manifest
from edgetrain.contracts.listed.results import Epsilon, shown_of
from edgetrain.contracts.listed.versions import Version, VersionFile
from edgetrain.contracts.verdicts import Comparison
from edgetrain.federated.privacy.audience import describe_api_audience
from edgetrain.federated.privacy.conditions import DECLARED, list_version_conditions
from edgetrain.federated.privacy.site_names import anonymize_lineage
from edgetrain.models.evaluation.onnx_checks import read_onnx_caveats
from edgetrain.models.evaluation.verdicts import append_caveats, verdict_on
from edgetrain.server.state.lapses import apply_lapse


def read_version(
    manifest: Manifest,
    get: Callable[[str], bytes],
    *,
    names_sites: bool,
    index: DataIndex | None = None,
    compare: Callable[[Manifest], Comparison | None] = lambda _: None,
) -> Version:
    """Return a version with what has happened since its publication, such as the lapse of its epsilon.

    Args:
        manifest: Its manifest, with the ONNX files that were attached later.
        get: Reads ModelsBucket without a cache.
        names_sites: Whether the reader may see the names of sites. Otherwise their number is given.
        index: Its data set, for the conditions of an epsilon whose origins are not recorded.
        compare: Compares it with another version.
    """
    manifest = apply_lapse(manifest, get)
    means = manifest.lineage.client_means
    lineage = manifest.lineage.model_dump(mode="json")
    # What the version's epsilon has to cover, and whether it does.
    conditions = list_version_conditions(manifest, index)
    return Version(
        version=manifest.version,
        created_at=manifest.created_at,
        files=tuple(VersionFile(name=file.name, sha256=file.sha256, size=file.size) for file in manifest.files),
        metrics=manifest.metrics,
        client_means=means,
        lineage=lineage if names_sites else anonymize_lineage(lineage),
        privacy=conditions,
        shown=shown_of(manifest.metrics, manifest.lineage.metrics_deviation, means) if manifest.metrics else None,
        epsilon=_epsilon(manifest.lineage, is_declared=DECLARED in conditions),
        audience=describe_api_audience(manifest, names_sites=names_sites),
        verdict=append_caveats(verdict_on(manifest), read_onnx_caveats(manifest, get)),
        comparison=compare(manifest),
    )


def _epsilon(lineage: Lineage, *, is_declared: bool) -> Epsilon | None:
    """Return the privacy loss that a version's lineage records, for examples or else for clients; None without one.

    `is_declared` means that a trainer's own code has added the noise, which Edgetrain cannot check.
    """
    if lineage.for_examples is not None:
        epsilon, delta = lineage.for_examples
        return Epsilon(unit="example", epsilon=epsilon, delta=delta, is_declared=is_declared)
    if lineage.for_clients is not None:
        epsilon, delta = lineage.for_clients
        return Epsilon(unit="client", epsilon=epsilon, delta=delta)
    return None
