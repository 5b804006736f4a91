"""`Models.choose_thresholds`: publish a version's weights with other thresholds.

A classifier's *thresholds*, one for each class, decide its answer: a lower one makes that class more frequent.

Other thresholds change the metrics. So a run without rounds measures and publishes the new version, if there is a test
set whose use costs no privacy, or the user names sites or devices. Otherwise it is published here, unmeasured.
"""

from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Any

from edgetrain.cloud.registry import find_model
from edgetrain.cloud.session import Session
from edgetrain.common.text.option_words import option
from edgetrain.contracts import Manifest, TaskSpec
from edgetrain.contracts.probabilities import normalize_thresholds
from edgetrain.errors import InvalidRunInput, UsageError
from edgetrain.federated.privacy.budgets import refuse_without_privacy
from edgetrain.federated.privacy.origins import has_public_test
from edgetrain.models.evaluation.verdicts import find_rare_class
from edgetrain.models.scoring.chosen_thresholds import choose_thresholds, name_chosen_thresholds
from edgetrain.sdk.runs.evaluating import measure_in_run, require_own_spec
from edgetrain.server.state.current_task import find_index
from edgetrain.server.state.threshold_versions import publish_with_thresholds
from edgetrain.storage.executions import fresh_run_id


def publish_thresholds(
    session: Session, base: Manifest, given: Any, where: Mapping[str, Any], *, force: bool = False
) -> Manifest:
    """Publish a version with the weights of `base` and the `given` thresholds.

    `given` is a mapping by class, a text such as `fails=0.1`, several texts, or a number for the rarer of two classes.
    `where` has the run's `sites` or `devices` if these are to measure the thresholds, and is otherwise empty.
    With `force`, a private version is measured although that ends its epsilon.

    Raises:
        UsageError: they do not fit the version, or it has them already.
    """
    if where.keys() == {"secure_aggregation"}:
        raise UsageError("secure_aggregation is for the counts of sites or devices: expected one of these, too")
    federation = session.federation
    spec = require_own_spec(federation.models, base)
    # `named` has only the given thresholds, by class, as a run's input takes them. `thresholds` has those of all
    # classes, in their order and adding up to 1. The version's own are brought into that form for the comparison.
    named = name_chosen_thresholds(spec, given, find_rare_class(base))
    thresholds = choose_thresholds(spec, named)
    if thresholds == normalize_thresholds(spec.thresholds, len(spec.labels)):
        raise UsageError(f"version {base.version} has these thresholds already: expected others")
    obstacle = None if where or force else _explain_unmeasured(session, base, spec)
    if obstacle is None:
        run = measure_in_run(session, base, {**where, "thresholds": named, "publish": True, "force": force})
        return find_model(federation, base.task, run.model.version)
    session.reporter.note(f"The new thresholds are not measured, because {obstacle}.")
    now = datetime.now(UTC)
    return publish_with_thresholds(
        federation.models,
        federation.state_table,
        base,
        spec.with_thresholds(thresholds),
        # A version's number is claimed under the id of a run. There is no run here, so an id is made up.
        owner=fresh_run_id(base.task, now),
        now=now,
        measurement=None,
    )


def _explain_unmeasured(session: Session, base: Manifest, spec: TaskSpec) -> str | None:
    """Return why the imported test set cannot measure a version, or None."""
    federation = session.federation
    index = find_index(federation.data, base.task)
    if base.lineage.is_private and (index is None or not has_public_test(index)):
        return f"the epsilon of version {base.version} would not cover results on the clients' examples"
    try:
        # The measuring run would have no privacy. This is the check with which it would be refused.
        refuse_without_privacy(federation.state_table.privacy_budget(base.task))
    except InvalidRunInput:
        return "the data have a privacy budget"
    # The cloud does not run a task's own training code, its `trainer`, so only clients can measure such a task.
    if index is None or not index.test_examples or spec.trainer is not None:
        return (
            "the cloud cannot test this task: "
            f"the owners of its data measure them if you add {option('sites')} or {option('devices')}"
        )
    return None
