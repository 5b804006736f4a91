"""Read what a schedule expects of its next version."""

from edgetrain.contracts.schedules import Attempt, TaskSchedule
from edgetrain.contracts.yardsticks import ReleaseTerms
from edgetrain.server.comparison.evidence import read_live_terms
from edgetrain.server.operations.schedules.services import RetrainingStores
from edgetrain.server.state.live_version import read_manifest


def read_terms(stores: RetrainingStores, schedule: TaskSchedule, attempt: Attempt) -> ReleaseTerms:
    """Return what an attempt's version has to reach."""
    has_stages = schedule.rollout is not None
    if attempt.live_version is None:
        return ReleaseTerms(has_stages=has_stages)
    terms = read_live_terms(stores, read_manifest(stores.models, attempt.task, attempt.live_version))
    return terms.model_copy(update={"has_stages": has_stages})
