"""Find the test examples that a run must leave out, because a version has trained on them (ADR 61)."""

from edgetrain.contracts import DataIndex, Manifest, RunInput, TaskSpec
from edgetrain.errors import InvalidRunInput
from edgetrain.federated.privacy.origins import has_public_test
from edgetrain.server.validation.context import RunContext
from edgetrain.server.validation.new_tests import NotComparable, find_known_tests, knows_client_tests, refuse_version


def check_known_tests(
    context: RunContext, wanted: RunInput, index: DataIndex, spec: TaskSpec, base: Manifest | None
) -> int:
    """Return the rows of the test set that `base` or the version `compared_with` knows, with a bit for each.

    Raises:
        InvalidRunInput: too few others remain, they cannot be told, or the run measures on clients' own test sets that
            `base` knows.
    """
    # A deployment runs no trainer.
    is_at_owners = (wanted.is_evaluation and wanted.devices) or (spec.trainer is not None and not context.is_simulated)
    if base is None or is_at_owners or not index.test_examples:
        return 0
    other = context.base_version(wanted.model_copy(update={"base_version": wanted.compared_with}))
    if other is None and wanted.compared_with is not None:
        raise InvalidRunInput(f"compared_with is {wanted.compared_with}: expected a version of task {wanted.task!r}")
    afresh = f"edgetrain federate --task {wanted.task}"
    try:
        known = find_known_tests(index, (base, other), context.read_model_file)
    except NotComparable as reason:
        raise refuse_version(reason, afresh) from reason
    # A private run's metrics are noisy means over these test sets.
    is_noisy = wanted.privacy is not None and not has_public_test(index)
    if (wanted.evaluation_clients or is_noisy) and knows_client_tests(index, base, context.read_model_file):
        raise refuse_version(f"version {base.version} has trained on examples of the clients' own test sets", afresh)
    return known
