"""The terms of a round, from its run and its cohort."""

from edgetrain.contracts import Cohort, RoundTerms, RunRecord
from edgetrain.federated.privacy.norm_limits import get_norm_limit
from edgetrain.federated.schedules import get_client_rate


def make_round_terms(run: RunRecord, cohort: Cohort) -> RoundTerms:
    """Return the round's *terms*: all that a client must know to train in it, such as its rate and norm limit."""
    run_input = run.input
    return RoundTerms(
        run_id=run.run_id,
        round=cohort.round,
        task=run.task,
        settings=run.client.model_copy(update={"learning_rate": get_client_rate(run, cohort), "schedule": None}),
        number_format=cohort.number_format,
        max_examples=min(run_input.max_device_examples, run_input.max_examples),
        max_update_norm=get_norm_limit(run_input, cohort),
        norm_statistics=run_input.norm_statistics,
        privacy=None if cohort.privacy is None else cohort.privacy.of_clients,
        masks=run.masks,
        update_format=run_input.update_format,
        seed=run_input.seed,
        trainer=run.trainer,
        learner=run.learner,
        thresholds=run.thresholds,
    )
