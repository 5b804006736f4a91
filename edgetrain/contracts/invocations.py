"""The errors of Lambda's Invoke that end by themselves within minutes, and so are worth retrying."""

from typing import Final

#: The function is inactive, or is being prepared. In a VPC, it loses its network interface after 14 idle days.
NOT_READY: Final = (
    "ResourceNotReadyException",
    "ResourceConflictException",
    "ENINotReadyException",
    "CodeArtifactUserPendingException",
    "CodeArtifactUserDeletedException",
    "SnapStartNotReadyException",
    "EC2ThrottledException",
    "EC2UnexpectedException",
)
