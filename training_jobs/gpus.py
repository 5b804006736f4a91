"""Check that a job can use its instance's GPUs.

Frameworks would silently train on the processor, at several times its price.

A *job* is a SageMaker training job, and a *trainer* is a user's own training code that it may run.
"""

import json
import subprocess
import sys
from collections.abc import Callable
from importlib.util import find_spec
from typing import Final

from edgetrain.errors import TrainingJobFailed
from edgetrain.server.central.instances import WITH_GPUS
from training_jobs.folders import JobFolders

#: NVIDIA's container runtime adds this program, together with the driver.
ASK_DRIVER: Final = ("nvidia-smi", "--query-gpu=name,driver_version", "--format=csv,noheader")
#: `init` says why there is no GPU: for example, because the driver is too old for this build.
ASK_TORCH: Final = """
import torch
torch.cuda.init()
for index in range(torch.cuda.device_count()):
    print(torch.cuda.get_device_name(index))
"""
#: The time limit of each command, which includes importing PyTorch.
ANSWER_SECONDS: Final = 300


class NoGpu(Exception):
    """A framework or the driver finds no GPU. The text says which, and why."""


def check_gpus(folders: JobFolders, list_gpus: Callable[[], list[str]], say: Callable[[str], None]) -> None:
    """If the job's instance has GPUs, print those that `list_gpus` finds.

    Raises:
        TrainingJobFailed: it finds none.
    """
    # SageMaker describes the job's instances in this file. Without it, the instance type is unknown.
    if not folders.resources.exists():
        return
    instance = json.loads(folders.resources.read_bytes()).get("current_instance_type", "")
    if not WITH_GPUS.fullmatch(instance):
        return
    if not folders.is_in_container:
        say(f"GPUs of {instance}: not checked, because this machine stands in for the instance")
        return
    try:
        say(f"GPUs of {instance}: {'; '.join(list_gpus())}")
    except NoGpu as error:
        raise TrainingJobFailed(
            f"{instance} has GPUs, but {error}: choose an instance type without GPUs, or packages that fit its driver"
        ) from error


def list_driver_gpus() -> list[str]:
    """Return the GPUs that NVIDIA's driver has, each with the driver's version. Raise `NoGpu` if there are none."""
    return _ask("the driver", *ASK_DRIVER)


def list_trainer_gpus() -> list[str]:
    """Return the GPUs that PyTorch can use, or those of the driver if it is not installed.

    Raise `NoGpu` if there are none.

    PyTorch is asked in another process, because a trainer may set variables that it reads when it is imported.
    """
    # The driver is asked first in any case, so that its own failure is the one that is reported.
    of_driver = list_driver_gpus()
    return of_driver if find_spec("torch") is None else _ask("PyTorch", sys.executable, "-c", ASK_TORCH)


def _ask(who: str, *command: str) -> list[str]:
    """Return the GPUs that a command prints, one in each line.

    Raise `NoGpu` with its last line if it fails or prints none.
    """
    try:
        process = subprocess.run(command, capture_output=True, text=True, timeout=ANSWER_SECONDS, check=False)
    except (OSError, subprocess.TimeoutExpired) as error:
        raise NoGpu(f"{who} does not answer ({error})") from error
    if process.returncode or not process.stdout.strip():
        # The last line of the output, or the placeholder if there is none.
        *_, last = ["no reason given", *(process.stdout + process.stderr).strip().splitlines()]
        raise NoGpu(f"{who} finds none ({last})")
    return process.stdout.strip().splitlines()
