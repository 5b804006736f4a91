"""What a roll-out or a schedule waits for."""

from typing import Literal

from pydantic import Field

from edgetrain.contracts.base import Contract

#: - `time`: a stage's shortest time. `extension`: a larger share, which an operator has to give.
#: - `devices`, `sites`: that they come, report or answer.
#: - `counts`: more counts of answers. `sharing`: any device that shares counts.
#: - `difference`: counts that show whether a difference in the answers comes from the version or from the input.
#: - `stages`: the roll-out of a schedule's last version. `pause`: the end of a schedule's pause.
#: - `dollars`, `epsilon`: room in that budget of a schedule.
WaitingCode = Literal[
    "time", "extension", "devices", "sites", "counts", "sharing", "difference", "stages", "pause", "dollars", "epsilon"
]


class WaitReason(Contract):
    """Why something does not advance now."""

    code: WaitingCode
    sentence: str
    needs_person: bool = Field(description="Whether only a person can end it.")
