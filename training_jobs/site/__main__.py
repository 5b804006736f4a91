"""Run one step of a site's work in a SageMaker job, in place of the site's Lambda function for training.

SageMaker copies a job's output to its log and its failure reason, and any message might quote the site's data.
So once the job has checked its GPUs, it prints nothing, and a failure names only the error's class.

A site's state machine (`deployment/constructs/sites/workflow.py`) starts this program if the site's policy names an
`instance_type`, for work that takes longer than Lambda allows. The step is `read`, which only opens the data, `work`
for a round, or `compare` after the last round. The *owner* is the person who runs the site.
"""

import json
import os
import sys
from functools import partial

from edgetrain import limits
from edgetrain.contracts.sites.hyperparameters import event_of
from edgetrain.deployment.handlers.site_entry import worker_step
from edgetrain.errors import TrainingJobFailed
from edgetrain.models.runtime.trainers.program import load_program
from edgetrain.models.runtime.trainers.thread_limits import libraries_limited_to
from training_jobs.folders import JobFolders
from training_jobs.gpus import check_gpus, list_trainer_gpus


def main() -> int:
    """Run the step, and return exit code 1 if it raises.

    Errors of the work itself are noted for the owner, and do not fail the job.
    """
    folders = JobFolders.from_environment()
    try:
        # On an instance type with GPUs, this fails if the trainer's libraries cannot use any.
        check_gpus(folders, list_trainer_gpus, partial(print, flush=True))
    except TrainingJobFailed as error:
        folders.write_failure(str(error))
        return 1
    with open(os.devnull, "wb") as nowhere:  # noqa: PTH123
        for descriptor in (1, 2):  # and not only sys.stdout: the readers and the engines are written in C
            os.dup2(nowhere.fileno(), descriptor)
    try:
        # The step is the same as in the Lambda function. It gets the function that loads a task's program, and the one
        # that limits the threads to the policy's cores.
        step = worker_step(load_program, libraries_limited_to)
        # The step's event comes in the job's hyperparameters. The second argument is the seconds that it may take.
        step(event_of(json.loads(folders.hyperparameters.read_bytes())), limits.SITE_JOB_SECONDS)
    except Exception as error:
        folders.write_failure(type(error).__name__)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
