"""The errors that the embedded cloud raises to whoever starts it, deploys to it or connects to it.

Each has one sentence for the user, the `fact`, and most have a `remedy`. They are not the errors of AWS's APIs, which
the services return as HTTP responses.

A program that wraps the cloud may translate these errors by their class names, so a new or renamed class may need a
counterpart there.
"""


class LocalCloudError(Exception):
    """Base class of the errors that the cloud raises on purpose.

    The text is `fact: remedy`. A program that wraps the cloud in its own commands shows `fact` with its own remedy.
    """

    def __init__(self, fact: str, remedy: str = "") -> None:
        super().__init__(f"{fact}: {remedy}" if remedy else fact)
        self.fact = fact
        self.remedy = remedy


class UsageError(LocalCloudError):
    """An argument is invalid."""


class CloudNotRunning(LocalCloudError):
    """No cloud answers."""


class CloudAlreadyRunning(LocalCloudError):
    """A cloud runs on this data directory already."""


class CloudDidNotStart(LocalCloudError):
    """The cloud ended during its start; the reason is in its log."""


class PortInUse(LocalCloudError):
    """Another program uses the port."""


class StoreUnreadable(LocalCloudError):
    """The data directory cannot be read: it has no store, a damaged one, or one of another version."""


class PackageMissing(LocalCloudError):
    """The cloud needs a Python package that is not installed."""


class NetworkMissing(LocalCloudError):
    """This machine has no network connection, or does not have the given address, so other devices cannot reach it."""


class DeploymentFailed(LocalCloudError):
    """A stack did not deploy; the message names the stack, the resource and the reason."""


class SynthesisFailed(LocalCloudError):
    """There is no CDK application, or it does not produce a cloud assembly that can be deployed."""
