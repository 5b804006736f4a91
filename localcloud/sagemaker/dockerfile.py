"""Parse the parts of a Dockerfile that are needed to run an image's program without the image.

The embedded cloud builds no images. `image.py` picks a *stage*, the instructions from one `FROM` to the next, and runs
its ENTRYPOINT with its ENV as a local process. Variables such as `$NAME` are not expanded.
"""

import json
import shlex
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Final

from localcloud.errors import DeploymentFailed

#: The instructions that are accepted. FROM, ENV and ENTRYPOINT are interpreted here, and the others are only listed.
KNOWN: Final = frozenset(
    {"FROM", "RUN", "COPY", "WORKDIR", "ENV", "ENTRYPOINT", "CMD", "EXPOSE", "LABEL", "USER", "ARG", "STOPSIGNAL"}
)


@dataclass(frozen=True)
class Instruction:
    """An instruction: its keyword in capitals, and the rest of the line."""

    word: str
    text: str

    @property
    def arguments(self) -> list[str]:
        """Return the arguments, in JSON (`["python", "-m"]`) or shell form."""
        if self.text.startswith("["):
            listed = json.loads(self.text)
            return [str(element) for element in listed]
        return shlex.split(self.text)


def stages(text: str) -> dict[str, list[Instruction]]:
    """Return the instructions of each stage of a Dockerfile by the stage's name, without `FROM`.

    A stage that is built from an earlier one begins with that one's instructions.

    Raises:
        DeploymentFailed: an instruction is not supported.
    """
    by_name: dict[str, list[Instruction]] = {}
    current: list[Instruction] = []
    for instruction in instructions(text):
        if instruction.word == "FROM":
            words = instruction.text.split()
            # `FROM base AS name`. A stage without a name is known by its number, as in Docker.
            name = words[2] if len(words) == 3 and words[1].upper() == "AS" else str(len(by_name))
            # If the base is an earlier stage, a copy of its instructions comes first. An external image adds none.
            current = by_name[name] = list(by_name.get(words[0], []))
        else:
            current.append(instruction)
    return by_name


def instructions(text: str) -> Iterator[Instruction]:
    """List all instructions in order. Continued lines are joined, and comments are dropped.

    Raises:
        DeploymentFailed: an instruction is not supported.
    """
    kept = [line for line in text.splitlines() if not line.lstrip().startswith("#")]
    for line in "\n".join(kept).replace("\\\n", " ").splitlines():
        if not line.strip():
            continue
        word, _, rest = line.strip().partition(" ")
        if word.upper() not in KNOWN:
            raise DeploymentFailed(f"the embedded cloud does not support the Dockerfile instruction {word}")
        yield Instruction(word.upper(), rest.strip())


def entry_point(stage: list[Instruction]) -> list[str]:
    """Return the program of an image (its last ENTRYPOINT).

    Raises:
        DeploymentFailed: the image has no ENTRYPOINT.
    """
    entry_points = [instruction.arguments for instruction in stage if instruction.word == "ENTRYPOINT"]
    if not entry_points:
        raise DeploymentFailed("the image has no ENTRYPOINT: expected the program that SageMaker starts")
    return entry_points[-1]


def environment(stage: list[Instruction]) -> Mapping[str, str]:
    """Return the variables that ENV sets. Only the form `ENV NAME=VALUE ...` is understood."""
    pairs = (pair for instruction in stage if instruction.word == "ENV" for pair in instruction.arguments)
    return {name: value for name, _, value in (pair.partition("=") for pair in pairs)}
