"""Describe a version in brief, so that a list of tasks needs no further request for each of them."""

from edgetrain.contracts import Manifest
from edgetrain.contracts.listed.results import RunResult, shown_of
from edgetrain.models.evaluation.verdicts import verdict_on
from edgetrain.server.api.models.messages import VersionSummary


def summarise_version(manifest: Manifest) -> VersionSummary:
    """Return a version's main metric and its warning. If it was measured on new clients, that value is the main one."""
    verdict = verdict_on(manifest)
    result = None
    if manifest.metrics:
        shown = shown_of(manifest.metrics, manifest.lineage.metrics_deviation, manifest.lineage.client_means)
        result = RunResult(shown=shown, value=manifest.metrics[shown.name])
        new_clients = verdict and verdict.assessment and verdict.assessment.new_clients
        if new_clients and shown.name in new_clients.scores:
            titled = shown.model_copy(update={"title": f"{shown.title} for new clients"})
            result = RunResult(shown=titled, value=new_clients.scores[shown.name])
    return VersionSummary(
        version=manifest.version,
        created_at=manifest.created_at,
        result=result,
        warning=None if verdict is None else verdict.warning,
    )
