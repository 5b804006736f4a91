"""Make the HTML reports of a deployment's runs and central trainings, for the Python API.

This module only reads the *facts*, which are everything that a report shows, and passes them to `server/reports/`. The
`write_` functions return the page as text, and save no file. A `Federation` has the deployment's stores: `data` and
`runs` are DataBucket and RunsBucket, and `executions` is Step Functions.
"""

from collections.abc import Sequence
from dataclasses import replace

from edgetrain import keys
from edgetrain.cloud.federation import Federation
from edgetrain.common.text.option_words import option
from edgetrain.errors import UsageError
from edgetrain.ids import is_id
from edgetrain.runs.records import read_run_state
from edgetrain.server.history.facts import RunFacts
from edgetrain.server.history.reading import read_current_facts
from edgetrain.server.reports.comparison import MAX_RUNS, comparison
from edgetrain.server.reports.image_files import images_of
from edgetrain.server.reports.page import report
from edgetrain.server.reports.trainings.facts import read_training_facts
from edgetrain.server.reports.trainings.page import training_report
from edgetrain.server.state.central.jobs import Jobs


def run_facts(federation: Federation, run_id: str) -> RunFacts:
    """Read the data for a run's report. The run may be stopped or still running.

    Raises:
        RunNotFound: the run does not exist.
    """
    return read_current_facts(federation, read_run_state(federation, run_id))


def write_page(federation: Federation, run_ids: Sequence[str], *, with_examples: bool = False) -> str:
    """Return the HTML report of one run, or a comparison of several runs.

    Only `with_examples` does it show single examples.

    Raises:
        RunNotFound: a run does not exist.
        UsageError: a run is listed twice, there are too many runs, or a comparison is to have examples.
    """
    if len(set(run_ids)) < len(run_ids):
        raise UsageError(f"{', '.join(run_ids)}: expected each run only once")
    if len(run_ids) > MAX_RUNS:
        raise UsageError(f"{len(run_ids)} runs are too many for one report: expected at most {MAX_RUNS}")
    if with_examples and len(run_ids) > 1:
        raise UsageError(f"a comparison of runs shows no examples: expected one run, or no {option('with_examples')}")
    facts = [run_facts(federation, run_id) for run_id in run_ids]
    if len(facts) > 1:
        return comparison(facts)
    return report(facts[0], images_of(federation.data, facts[0]) if with_examples else None)


def is_training(federation: Federation, name: str) -> bool:
    """Return whether `name` is the id of a central training, which has its record in RunsBucket."""
    return is_id(name) and federation.runs.find(keys.training_file(name, keys.TRAINING_FILE)) is not None


def write_training_page(federation: Federation, jobs: Jobs, training_id: str, *, with_examples: bool = False) -> str:
    """Return the HTML report of a central training, which may be stopped or still running.

    `jobs` reads the state of its job from SageMaker.

    Raises:
        ObjectNotFound: the training does not exist.
    """
    facts = read_training_facts(federation, jobs, training_id)
    # A training without an outcome still runs, or was stopped before it could write one.
    if facts.outcome is None:
        execution = federation.executions.describe(facts.record.execution_arn)
        facts = replace(facts, was_stopped=execution is None or execution.status != "RUNNING")
    return training_report(facts, with_examples=with_examples)
