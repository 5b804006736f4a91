"""The errors of Edgetrain. Each has a class, and a message of one sentence for people.

The state machine retries a `TransientError` and catches a `PermanentError`. No code depends on an error's message.
A class must keep its name, because that is the error's name in Step Functions, and the reason for a refusal in the
state table.

A *site* is an organisation that trains where its data are, under its owner's *policy*. The *operator* runs the
deployment. A *roll-out* offers a published version to devices. The *mask keeper* is the function that reveals the sum
of the clients' masks in secure aggregation.
"""

from typing import Literal


class EdgetrainError(Exception):
    """Base class of all errors that Edgetrain raises deliberately. The message is one sentence for people."""


class TransientError(EdgetrainError):
    """The same call may succeed later, such as after throttling, a conflict or an outage."""


class FunctionUnavailable(TransientError):
    """A Lambda function that was called is inactive or throttled. That may last for minutes."""


class PermanentError(EdgetrainError):
    """The same call would fail again."""


# --- runs, tasks, data and models --------------------------------------------------------------------


class InvalidRunInput(PermanentError):
    """The run's input is invalid. The message names the field and what was expected."""


class RunInputDiffers(PermanentError):
    """A run with this id exists and has another input."""


class RunTakenOver(PermanentError):
    """Another execution has taken over the run, so this one does not continue it."""


class RunFailed(PermanentError):
    """An execution ended without a model, for a reason without a class of its own."""


class RunNotVerified(PermanentError):
    """An object of a run has changed, or a round cannot be recomputed. The message names the first one."""


class RunNotFound(PermanentError):
    """There is no run with this id."""


class TrainingNotFound(PermanentError):
    """There is no central training with this id."""


class TaskNotFound(PermanentError):
    """There is no task with this name."""


class TaskInvalid(PermanentError):
    """A task's file, or the task of an installed package, cannot be used. The message has the reason."""


class StrategyInvalid(PermanentError):
    """A strategy's file does not define exactly one strategy, or its functions do not return a model.
    The message has the reason.
    """


class TaskNotBuilt(PermanentError):
    """ModelsBucket has no training program for this task."""


class TaskChanged(PermanentError):
    """A task's data were imported with other labels or shapes than its program or file has now."""


class DataNotFound(PermanentError):
    """DataBucket has no data for this task."""


class DataInvalid(PermanentError):
    """A client's data, or an index, do not match the index or record that describes them."""


class KeyUnusable(PermanentError):
    """A function may not use the KMS key of an object, or the key is disabled.
    The message has AWS's reason and the remedy.
    """


class ColumnsDiffer(PermanentError):
    """The tables of a run's sites have different columns, or have them in another order,
    and the task does not name them.
    """


class QuorumNotReached(PermanentError):
    """Fewer updates than `min_clients` were left when the round was closed."""


class MasksRefused(PermanentError):
    """The mask keeper did not return the sum of a round's masks. The message has the reason."""


class MasksDiffer(PermanentError):
    """Sites have masked against each other with different keys or terms, so the sum of their updates would be noise."""


class PrivacyBudgetSpent(PermanentError):
    """Another round would exceed the privacy loss that the run or the budget of the task's data allows."""


class SpendingUnconfirmed(PermanentError):
    """A restore may have forgotten spent privacy, so private runs wait until somebody confirms what was spent."""


class ModelNotFound(PermanentError):
    """There is no such published version."""


class PromotionFailed(PermanentError):
    """The endpoint could not switch to a version, and still serves the previous one."""


class ObjectNotFound(PermanentError):
    """An object is missing from the store."""


class PictureInvalid(PermanentError):
    """An image is not accepted: it is neither a JPEG nor a PNG image, is damaged, or is too large.

    `code` says which, for callers: picture_empty, picture_too_large (bytes), picture_type (neither JPEG nor PNG),
    picture_dimensions (pixels) or picture_damaged (cannot be decoded).
    """

    def __init__(self, message: str, *, code: str = "picture_damaged") -> None:
        super().__init__(message)
        self.code = code


class FeedbackNotFound(PermanentError):
    """There is no feedback with this id."""


class FeedbackReviewed(PermanentError):
    """The feedback was already accepted or rejected, which is final."""


class ProgramInvalid(PermanentError):
    """A training program does not match its task.json."""


class LayerNotSupported(PermanentError):
    """A Keras layer, or one of its settings, cannot be trained. The message names the layer and its position."""


class WorkerKilled(PermanentError):
    """A process of a simulation was killed, most likely because memory ran out."""


class ModelDiverged(PermanentError):
    """The model's outputs are NaN or infinite, most likely because the learning rate is too large."""


class TrainingJobInvalid(PermanentError):
    """A hyperparameter or an input channel of a central training job is invalid. The message names it."""


class TrainingJobFailed(PermanentError):
    """A central training job ended without a model. The message is the job's own."""


# --- one client's update ---------------------------------------------------------------------------


class UpdateRefused(PermanentError):
    """A client's update does not count. The round continues as long as the quorum is met.

    `client` is the client's id, or empty where the check does not know it; the class name is the
    reason that the state table keeps.
    """

    def __init__(self, message: str, *, client: str = "") -> None:
        super().__init__(message)
        self.client = client


class TrainingFailed(UpdateRefused):
    """The client raised an error during training."""


class ClientStateMissing(UpdateRefused):
    """The state that a client has kept for a strategy was deleted, or is damaged."""


class SiteRefused(UpdateRefused):
    """A site has refused its work, or failed at it. The message has its code."""


class SiteUnreachable(UpdateRefused):
    """A site cannot be woken."""


class UpdateMissing(UpdateRefused):
    """The client was selected, but no receipt arrived before the round was sealed."""


class UpdateLate(UpdateRefused):
    """The update arrived after the round was sealed, or after its deadline."""


class ClientThrottled(UpdateRefused):
    """Lambda throttled the client's function until it was too late.
    Raise the account's quota of concurrent executions.
    """


class UpdateMalformed(UpdateRefused):
    """The file is not in safetensors format: its header cannot be read, or contradicts itself or the file's size."""


class UpdateTruncated(UpdateRefused):
    """The file is shorter or longer than its header says."""


class UpdateNamesDiffer(UpdateRefused):
    """The tensors' names differ from those of the global model."""


class UpdateShapeDiffers(UpdateRefused):
    """A tensor's shape differs from that in the global model."""


class UpdateDtypeDiffers(UpdateRefused):
    """A tensor is not float32."""


class UpdateNotFinite(UpdateRefused):
    """A tensor contains NaN or infinity."""


class UpdateOutOfBounds(UpdateRefused):
    """A number exceeds `max_abs_delta` in magnitude, or `num_examples` is not between 1 and `max_examples`."""


class UpdateNormExceeded(UpdateRefused):
    """The update's Euclidean norm exceeds `max_update_norm`. Updates are never scaled down."""


class UpdateChecksumDiffers(UpdateRefused):
    """The stored bytes do not match the SHA-256 in the receipt."""


class UpdateForAnotherRound(UpdateRefused):
    """The update was made for another run, round, client or global model."""


class UpdateSeedUnreadable(UpdateRefused):
    """The mask keeper cannot decrypt the seed of the update's mask."""


class WrongNumExamples(UpdateRefused):
    """`num_examples` differs from the number in the data index."""


# --- the API -----------------------------------------------------------------------------------------


class RequestRefused(PermanentError):
    """The request is invalid.
    `code` identifies the error for programs, and determines the status (edgetrain/server/api/refusals.py).
    """

    def __init__(
        self, message: str, *, code: str, retry_after: int | None = None, headers: dict[str, str] | None = None
    ) -> None:
        super().__init__(message)
        # The response gets these further `headers`. `retry_after` is the number of seconds before another attempt.
        self.headers = headers or {}
        self.code = code
        self.retry_after = retry_after


class ObjectsInvalid(RequestRefused):
    """The corrected boxes do not fit the image. `code` is objects_invalid, class_invalid or box_invalid."""


class ServiceBusy(TransientError):
    """A service behind the API does not respond, or not in time.
    The API returns status 503 and the seconds until a retry.
    """

    def __init__(self, message: str, *, code: str, retry_after: int = 2) -> None:
        super().__init__(message)
        self.code = code
        self.retry_after = retry_after


# --- devices ------------------------------------------------------------------------------------------


class KeyInvalid(PermanentError):
    """The text is not a key on the curve P-256."""


class TokenRefused(PermanentError):
    """A device's token is not accepted. The message has the reason, and is only for the log."""


class ReleaseRefused(PermanentError):
    """A device rejects a version that it was offered, and keeps the one that it has. The message has the reason."""


class RolloutOutdated(ReleaseRefused):
    """A device rejects a roll-out because it has seen a newer one. The cause is a replay, or a restored backup."""


class SelfTestFailed(ReleaseRefused):
    """The version's answer to its test input differs from the published one."""


class ThreadDied(EdgetrainError):
    """A thread of a device has died. The process ends, so that its service starts it again."""


class DeviceRefused(PermanentError):
    """The API does not accept this device: it was revoked, or is enrolled in another deployment."""


class TicketDeclined(PermanentError):
    """A device does not do a ticket's work, because it lacks a feature or a test set for it.
    The message has the reason.
    """


# --- the command line, the embedded cloud, sites and enrolment ---------------------------------------


class UsageError(PermanentError):
    """The user's input or setup is invalid. The exit code is 2."""


class DataFileInvalid(UsageError):
    """A file of the user's data does not have the expected format.
    The message names file, client, sample and what was expected.
    """


class InputInvalid(DataFileInvalid):
    """A model cannot answer this input. The message names the row, the column and what was expected.

    `code` is input_invalid, input_too_large, or input_type (a kind of input that the model does not take).
    """

    def __init__(self, message: str, *, code: str = "input_invalid") -> None:
        super().__init__(message)
        self.code = code


class DatasetUnavailable(UsageError):
    """A public data set cannot be downloaded, or is not in the user's folder.
    The message says which files to put where.
    """


class Interrupted(EdgetrainError):
    """The command was interrupted by Ctrl-C. The message says what continues without it."""


class NotLearned(PermanentError):
    """The second version of the demonstration's detector is no better than the first."""


class AccuracyTooLow(PermanentError):
    """The demonstration's federation ended below the expected accuracy."""


class ThingNotFound(PermanentError):
    """The demonstration's detector did not find the object in a photograph."""


class CloudNotRunning(UsageError):
    """No embedded cloud is running. The message says how to start one."""


class CloudAlreadyRunning(UsageError):
    """An embedded cloud is already running with this data directory."""


class CloudDidNotStart(EdgetrainError):
    """The embedded cloud exited during its start. Its log has the reason."""


class StoreUnreadable(UsageError):
    """The embedded cloud's data directory cannot be read: it is not a store, was written by another version,
    or is damaged.
    """


class NotDeployed(UsageError):
    """The cloud responds, but the application is not deployed there."""

    def __init__(self, missing: str, *, remedy: str = "") -> None:
        super().__init__(f"{missing}: {remedy}" if remedy else missing)
        # The message's two parts are also kept separately: what is not deployed, and what to do about it.
        self.missing = missing
        self.remedy = remedy


class UserExists(UsageError):
    """A person or a machine user already has this name."""


class UserNotFound(UsageError):
    """There is no person and no machine user with this name."""


class SignInFailed(PermanentError):
    """The deployed sign-in rejected a request, or was changed by another process at the same time.
    The message has the reason.
    """


class SignInUnavailable(TransientError):
    """The deployed sign-in does not respond."""


#: Why a site has not done its work (`edgetrain.contracts.REFUSALS`).
RefusalCode = Literal[
    "paused",
    "task",
    "program",
    "strategy",
    "trainer",
    "examples",
    "masks",
    "cohort",
    "subset",
    "difference",
    "repeated",
    "noise",
    "budget",
    "unconfirmed",
    "rate",
    "shares",
    "groups",
    "version",
    "data",
    "failed",
]


class WorkRefused(EdgetrainError):
    """An owner's policy does not allow a piece of work. A site's operator learns only the `code`."""

    def __init__(self, reason: str, *, code: RefusalCode) -> None:
        super().__init__(reason)
        self.code: RefusalCode = code


class SitesFailed(EdgetrainError):
    """Some sites have not answered a question about their data."""


class SiteInvalid(UsageError):
    """A site's invitation or policy is wrong, has expired, or is meant for another account."""


class CodeRefused(EdgetrainError):
    """An enrolment code is unknown, used, expired or cancelled."""


class NameTaken(UsageError):
    """An enrolled device, or a site that has joined, already has this name."""


class CountsNotShared(UsageError):
    """Stages demand counts of answers, which none of the task's devices has shared."""


class ChangedMeanwhile(UsageError):
    """The subject of a change is no longer as it was shown or read, so the change was not made."""


class RolloutChanged(ChangedMeanwhile):
    """The task has another roll-out than the one that should be rolled back."""


class DeviceNotFound(UsageError):
    """There is no device with this name or id."""


class DeviceBusy(UsageError):
    """Another process does the same work from the folder of this device or site."""


class DeviceNotEnrolled(UsageError):
    """The folder has no device identity. The message says how to enrol a device."""


class DeviceLedgerUnusable(UsageError):
    """A device's privacy ledger is damaged or cannot be written, so no update leaves the device."""


class ExtraMissing(UsageError):
    """A command needs packages that are not part of the core installation."""


class VersionNotSupported(UsageError):
    """The installed version of Keras, TensorFlow, moto or psutil is outside the tested range."""


class PackageMissing(UsageError):
    """A pretrained model or a font of the generated writers is missing, or has another version."""


class HubUnavailable(PackageMissing):
    """A pretrained model could not be downloaded from the Hugging Face hub."""


class BuildFailed(PermanentError):
    """A build lacks one of its source files, or npm could not install the application's packages or
    build the web app.
    """


class ApiRefused(UsageError):
    """The API refused the request, and would refuse it again.
    The message has the reason, and `code` the API's name for it.
    """

    def __init__(self, message: str, *, code: str = "") -> None:
        super().__init__(message)
        self.code = code


class WorkUnknown(ApiRefused):
    """A site's ticket has fields that this version does not know. `run_id` and `ticket` are enough to refuse it."""

    def __init__(self, message: str, run_id: str = "", ticket: str = "") -> None:
        super().__init__(message)
        self.run_id = run_id
        self.ticket = ticket


class ApiUnavailable(TransientError):
    """The API, or a service behind it, does not respond. The message says when to try again, if that is known."""


class TransferUnfinished(ApiUnavailable):
    """A function's time is over during a download or an upload. Its next invocation continues."""


class NetworkMissing(UsageError):
    """This machine has no network connection, or does not have the given address, so other devices cannot reach it."""


class PortInUse(UsageError):
    """Another program uses the port."""


class NodeMissing(UsageError):
    """The CDK needs Node.js >= 26, which was not found."""


class DeploymentFailed(PermanentError):
    """A stack could not be deployed. The message names stack, resource and reason."""
