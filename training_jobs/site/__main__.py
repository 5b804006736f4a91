"""Run one step of a site's work in a SageMaker job, in place of the site's Lambda function for training.

SageMaker copies a job's output to its log and its failure reason. So the job prints nothing, and a failure names only the error's class.
"""

import json
import os
import sys

from edgetrain import limits
from edgetrain.contracts.sites.hyperparameters import event_of
from edgetrain.deployment.handlers.site_entry import worker_step
from edgetrain.models.runtime.trainers.program import load_program
from edgetrain.models.runtime.trainers.thread_limits import libraries_limited_to
from training_jobs.folders import JobFolders


def main() -> int:
    """Run the step, and return exit code 1 if it raises. Errors of the work itself are noted for the owner, and do not fail the job."""
    folders = JobFolders.from_environment()
    with open(os.devnull, "wb") as nowhere:  # noqa: PTH123
        for descriptor in (1, 2):  # and not only sys.stdout: the readers and the engines are written in C
            os.dup2(nowhere.fileno(), descriptor)
    try:
        step = worker_step(load_program, libraries_limited_to)
        step(event_of(json.loads(folders.hyperparameters.read_bytes())), limits.SITE_JOB_SECONDS)
    except Exception as error:
        folders.failure.parent.mkdir(parents=True, exist_ok=True)
        folders.failure.write_text(type(error).__name__)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
