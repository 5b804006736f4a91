"""Errors of CloudFormation."""

from localcloud.moto_internals import ServiceException


class StackError(ServiceException):  # type: ignore[misc] # moto is untyped
    """An error of CloudFormation's API, with AWS's message."""


def invalid(message: str) -> StackError:
    """Return a ValidationError, the code that CloudFormation uses for most errors."""
    return StackError("ValidationError", message)


def no_such_stack(name: str) -> StackError:
    return invalid(f"Stack with id {name} does not exist")


class Interrupted(BaseException):
    """The cloud is being shut down while an operation waits.
    It is not an `Exception`, because it must not start a rollback.
    """


class ResourceFailed(Exception):
    """A resource could not be created, changed or deleted. The text is the reason shown in the stack's events."""

    # `logical_id` is the resource's name in its template, and `kind` its type, such as `AWS::S3::Bucket`. The error's
    # message has both in front of the `reason`.
    def __init__(self, logical_id: str, kind: str, reason: str) -> None:
        super().__init__(f"{logical_id} ({kind}): {reason}")
        self.logical_id = logical_id
        self.kind = kind
        self.reason = reason
