"""Turn any exception of a command into one sentence and an exit code.

The code is 2 if the user can fix the command, its input or the AWS credentials, and 1 for any other failure. Errors of
botocore are recognised by the name of their module, because a device's installation has no botocore to import.

`report` in `application.py` is the main caller. It passes the exception through `explained`, prints `sentence_of` the
result (with `--json` also its `code_of`), and exits with its `exit_code`.
"""

import re

from edgetrain import errors
from edgetrain.common.installation import install_command
from edgetrain.errors import EdgetrainError, ExtraMissing

# The exit codes.
DONE = 0
FAILED = 1
USERS_MISTAKE = 2

#: Errors that a user can fix by changing the command or its input.
USER_MISTAKES: tuple[type[EdgetrainError], ...] = (
    errors.UsageError,
    errors.InvalidRunInput,
    errors.RunInputDiffers,
    errors.RunNotFound,
    errors.TrainingNotFound,
    errors.StrategyInvalid,
    errors.TaskInvalid,
    errors.TaskNotFound,
    errors.TaskNotBuilt,
    errors.TaskChanged,
    errors.DataNotFound,
    errors.ModelNotFound,
    errors.LayerNotSupported,
    errors.PictureInvalid,
    errors.FeedbackNotFound,
    errors.FeedbackReviewed,
    errors.ObjectsInvalid,
)

#: Top-level packages that a device's installation lacks.
NOT_ON_DEVICES = frozenset(
    {
        *("HersheyFonts", "aws_cdk", "awslambdaric", "cheroot", "huggingface_hub"),
        *("keras", "loky", "matplotlib", "playwright", "moto", "pyarrow"),
        *("pycocotools", "psutil", "skimage", "sklearn", "tensorflow"),
    }
)


def exit_code(error: BaseException) -> int:
    """Return 2 for a user error, 1 for any other failure."""
    # The parser's errors, such as an unknown option, bring their own `exit_code`.
    if isinstance(error, USER_MISTAKES) or getattr(error, "exit_code", None) == USERS_MISTAKE:
        return USERS_MISTAKE
    return FAILED if _explain_credentials(error) is None else USERS_MISTAKE


def explained(error: Exception) -> Exception:
    """Return the error, or a clearer one if a package is not installed or AWS throttles a request."""
    if isinstance(error, ModuleNotFoundError):
        package = (error.name or "").split(".")[0]
        if package in NOT_ON_DEVICES:
            return ExtraMissing(
                f"this command needs the package {package}, which is not installed: {install_command()}"
            )
    return _explain_throttling(error) or error


def _explain_throttling(error: Exception) -> Exception | None:
    """Return an error with a remedy if AWS has throttled a request, and otherwise None.

    `error` may be botocore's own, or the transient error into which Edgetrain has translated it.
    """
    # A translated error has botocore's as its cause. The result keeps the translated error's class.
    is_translated = type(error) in (errors.TransientError, errors.FunctionUnavailable)
    cause = error.__cause__ if is_translated else error
    if not type(cause).__module__.startswith("botocore"):  # a device has no botocore
        return None
    from botocore.exceptions import ClientError

    from edgetrain.storage.failures import explain_throttling

    if not isinstance(cause, ClientError) or (explanation := explain_throttling(cause)) is None:
        return None
    return type(error)(explanation) if is_translated else errors.TransientError(explanation)


def _explain_credentials(error: BaseException) -> str | None:
    """Return the cause and the remedy if the user's AWS settings give no working credentials, or no region."""
    if not type(error).__module__.startswith("botocore"):
        return None
    from edgetrain.cloud.credentials import explain_credentials

    problem = explain_credentials(error)
    return None if problem is None else f"{problem.cause}: {problem.remedy}"


def code_of(error: BaseException) -> str:
    """Return the `code` of an error's JSON document: its class name, or `UsageError` for an error of the parser."""
    return "UsageError" if is_parsers(error) else type(error).__name__


def sentence_of(error: BaseException) -> str:
    """Return the message in one line, with the class name if the error is not one of Edgetrain's."""
    if is_parsers(error):
        return one_line(str(error.format_message()))  # type: ignore[attr-defined]
    text = one_line(_explain_credentials(error) or str(error))
    if expected(error):
        return text or type(error).__name__
    return f"{type(error).__name__}: {text}" if text else type(error).__name__


def expected(error: BaseException) -> bool:
    """Return True if the message is enough to understand the error, without a traceback."""
    return isinstance(error, EdgetrainError) or is_parsers(error) or type(error).__module__.startswith("botocore")


def is_parsers(error: BaseException) -> bool:
    """Return True for errors of Typer's parser, whose classes are private and differ between versions."""
    return hasattr(error, "format_message") and hasattr(error, "exit_code")


def one_line(text: str) -> str:
    """Replace each run of white space, including line ends, with one space."""
    return re.sub(r"\s+", " ", text).strip()
