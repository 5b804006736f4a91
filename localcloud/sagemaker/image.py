"""Find the program of a container image in its Dockerfile, so that it can run as a process of this machine.

No image is built. The ENTRYPOINT has to be a Python program, which then runs with this machine's Python and packages,
in the image's build context.

An endpoint (`plan.py`) and a training job (`training/life.py`) call `find_program`, and then `with_word` for the
`Program` that they start. The *build context* is the folder from which Docker would build the image. `Images` finds it
by the image's tag in the CDK's *assemblies*, the folders with a synthesised application.
"""

import os
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from localcloud.ecr import Images, tag_of
from localcloud.errors import DeploymentFailed
from localcloud.functions import Credentials
from localcloud.place import REGION
from localcloud.sagemaker.dockerfile import entry_point, environment, stages
from localcloud.sagemaker.image_process import Program

#: The accepted first words of an ENTRYPOINT.
PYTHONS: Final = frozenset({"python", "python3"})
#: Environment variable with the folder that corresponds to /opt/ml (see training_jobs/folders.py).
BASE_VARIABLE: Final = "SAGEMAKER_BASE_DIR"


class CannotRun(Exception):
    """The image does not exist here, or its program cannot run here; the text says why."""


@dataclass(frozen=True)
class ImageProgram:
    """The program that `docker run IMAGE` would start: Python's arguments, the build context, and its ENV."""

    arguments: tuple[str, ...]
    context: Path
    variables: Mapping[str, str]
    #: Whether the Dockerfile changes the files' permissions with `RUN chmod -R`. Otherwise they are those of the
    #: context, because COPY keeps them.
    sets_modes: bool = False

    def check_readable(self) -> None:
        """Raise `CannotRun` unless all users may read all files of the program.

        A serverless endpoint's container does not run as the files' owner. The process here does, so without this check
        the mistake would only show on AWS.
        """
        if self.sets_modes:
            return
        for path in self.context.rglob("*"):
            # The permissions of other users: read (4), and for a folder also search (1).
            needed = 0o005 if path.is_dir() else 0o004
            if path.stat().st_mode & needed != needed:
                raise CannotRun(
                    f"a serverless container may not read {path.relative_to(self.context)}: expected RUN chmod -R a+rX"
                )

    def with_word(
        self,
        word: str,
        scratch: Path,
        variables: Mapping[str, str],
        *,
        credentials: Credentials | None,
        endpoint_url: str,
    ) -> Program:
        """Return the program for `docker run IMAGE word`, as SageMaker runs it, and create its folders.

        Args:
            word: The argument that SageMaker appends: `serve` or `train`.
            scratch: The container's own folder, in which `ml` stands for /opt/ml, and `tmp` for /tmp.
            variables: The environment of the model or the job.
            credentials: Those of its role. Without them, the program cannot access the cloud.
            endpoint_url: The cloud's URL.
        """
        for folder in ("ml", "tmp"):
            (scratch / folder).mkdir(exist_ok=True)
        return Program(
            arguments=[*self.arguments, word],
            folder=self.context,
            # Later entries win: the model's or job's variables override the image's ENV, and neither overrides the
            # entries after them.
            variables={
                "PATH": os.environ.get("PATH", os.defpath),
                "LANG": "C.UTF-8",
                "TMPDIR": str(scratch / "tmp"),
                **self.variables,
                **variables,
                "PYTHONPATH": str(self.context),
                BASE_VARIABLE: str(scratch / "ml"),
                "AWS_REGION": REGION,
                "AWS_DEFAULT_REGION": REGION,
                **({} if credentials is None else _access(credentials, endpoint_url)),
            },
        )


def find_program(uri: str, images: Images) -> ImageProgram:
    """Return the program of an image in the CDK's assemblies.

    Raises:
        CannotRun: the image is unknown, or its program is not a Python program.
    """
    tag = tag_of(uri)
    image = images.find(tag) if tag else None
    if image is None:
        raise CannotRun(f"the image {uri} does not belong to an assembly that the embedded cloud can run")
    try:
        # A *stage* is the list of instructions from one FROM on. The image's `target` names the one to build.
        by_name = stages((image.context / image.dockerfile).read_text())
        # Without a target, Docker builds the last stage.
        stage = list(by_name.values())[-1] if image.target is None else by_name[image.target]
        program, *arguments = entry_point(stage)
    except DeploymentFailed as error:
        raise CannotRun(str(error)) from error
    if program not in PYTHONS:
        raise CannotRun(f"the image's program is {program}: expected {' or '.join(sorted(PYTHONS))}")
    # A heuristic: any recursive chmod counts, whatever its modes and paths.
    sets_modes = any(instruction.word == "RUN" and "chmod -R" in instruction.text for instruction in stage)
    return ImageProgram(tuple(arguments), image.context, environment(stage), sets_modes)


def _access(credentials: Credentials, endpoint_url: str) -> dict[str, str]:
    """Return the variables with which boto3 calls the embedded cloud as the container's role."""
    return {
        "AWS_ENDPOINT_URL": endpoint_url,
        "AWS_ACCESS_KEY_ID": credentials.access_key_id,
        "AWS_SECRET_ACCESS_KEY": credentials.secret_access_key,
        "AWS_SESSION_TOKEN": credentials.session_token,
    }
