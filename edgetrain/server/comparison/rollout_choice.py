"""Ask the gate whether devices may get a version that a person or a script has named."""

from edgetrain.contracts import Manifest, Rollout
from edgetrain.contracts.verdicts import Comparison
from edgetrain.server.comparison.decision import Decision
from edgetrain.server.comparison.gate import decide_choice
from edgetrain.server.state.version_interfaces import find_live
from edgetrain.storage.base import ObjectStore


def decide_rollout(
    models: ObjectStore, current: Rollout | None, manifest: Manifest, comparison: Comparison | None, *, force: bool
) -> Decision:
    """Decide by `decide_choice`, unless the version has passed it before: it is live, or in the `current` roll-out."""
    live = find_live(models, manifest.task)
    is_live = live is not None and live.version == manifest.version
    is_rolling = current is not None and current.state == "ROLLING" and current.ordered.version == manifest.version
    previous = None if current is None else current.ordered.previous
    return decide_choice(manifest.metrics, comparison, previous_version=previous, force=force or is_live or is_rolling)
