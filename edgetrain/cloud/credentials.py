"""The user's AWS credentials: load those that the CDK would use, and explain why they do not work.

`connection.py` and the doctor open their sessions with `open_settings`, and call `load_credentials`. The doctor and the
command line's handler of errors (`cli/failures.py`) call `explain_credentials`.

A *profile* is a section of the user's AWS configuration. It may have keys, name a sign-in (`aws login` or SSO) or a
program that prints keys (`credential_process`), or name a role that is assumed with the credentials of its
`source_profile`. Such a role may ask for an MFA code. Keys in the environment take precedence over the profile.
"""

import os
import shlex
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

from botocore import exceptions
from botocore.session import Session

from edgetrain.storage.failures import TRANSIENT, code_of, message_of

#: The error codes with which AWS's services reject credentials. Services differ in their codes for one cause.
EXPIRED: Final = frozenset({"ExpiredToken", "ExpiredTokenException"})
UNKNOWN_KEY: Final = frozenset({"InvalidAccessKeyId", "InvalidClientTokenId", "UnrecognizedClientException"})
WRONG_SIGNATURE: Final = frozenset({"InvalidSignatureException", "SignatureDoesNotMatch"})
#: The requests with which botocore turns a profile into credentials.
SIGN_IN_REQUESTS: Final = frozenset({"AssumeRole", "AssumeRoleWithWebIdentity", "GetRoleCredentials", "CreateToken"})
#: botocore's errors for a sign-in that is missing or has expired.
SESSION_ERRORS: Final = (exceptions.LoginError, exceptions.SSOError, exceptions.TokenRetrievalError)
#: botocore's errors for a configuration that is invalid or incomplete.
SETTINGS_ERRORS: Final = (
    exceptions.ConfigParseError,
    exceptions.InvalidConfigError,
    exceptions.PartialCredentialsError,
)
#: botocore's names for two providers of credentials: a profile's role, and its `credential_process`.
ROLE = "assume-role"
PROCESS = "custom-process"


@dataclass(frozen=True)
class Problem:
    """Why the user's AWS settings give no working credentials, and what to do."""

    cause: str
    remedy: str


def open_settings() -> Any:
    """Return a botocore session with the profile that the CDK selects.

    botocore by itself would prefer `AWS_DEFAULT_PROFILE` to `AWS_PROFILE`.
    """
    # The tuple is botocore's: the name in the config file, the environment variables in order, a default, a converter.
    return Session(session_vars={"profile": (None, ["AWS_PROFILE", "AWS_DEFAULT_PROFILE"], None, None)})


def load_credentials(session: Any) -> Any:
    """Return the current keys of a boto3 session, or None if it has none.

    This may run a program, or ask for an MFA code.

    Raises:
        BotoCoreError, ClientError: the keys cannot be loaded. botocore lets some of Python's own errors pass, which do
            not show that the profile is at fault. These are converted, so that `explain_credentials` recognises them.
    """
    try:
        credentials = session.get_credentials()
        return None if credentials is None else credentials.get_frozen_credentials()
    except EOFError as error:  # the prompt for the MFA code has found no input
        raise exceptions.CredentialRetrievalError(provider=ROLE, error_msg="no MFA code was entered") from error
    except exceptions.ParamValidationError as error:
        # botocore has refused to send the request for the role. `TokenCode` is its parameter for the MFA code.
        if "TokenCode" not in str(error):
            raise exceptions.InvalidConfigError(error_msg=str(error)) from error
        raise exceptions.CredentialRetrievalError(provider=ROLE, error_msg="the MFA code is too short") from error
    except exceptions.BotoCoreError:  # some are an OSError or a ValueError, too
        raise
    except (OSError, ValueError, KeyError, AttributeError, RuntimeError) as error:
        provider = PROCESS if _find_profile("credential_process") else "the profile"
        reason = f"{type(error).__name__}: {error}"
        raise exceptions.CredentialRetrievalError(provider=provider, error_msg=reason) from error


def needs_mfa_code() -> bool:
    """Return whether the credentials are those of a role that asks for an MFA code."""
    return not _has_keys_in_environment() and _find_profile("mfa_serial") is not None


def explain_credentials(error: BaseException) -> Problem | None:
    """Return the cause and the remedy of an error about the user's AWS settings, or None for any other error."""
    if isinstance(error, exceptions.ClientError):
        return _explain_refusal(error)
    if isinstance(error, exceptions.NoCredentialsError):
        return Problem("no AWS credentials found", _advise_sign_in())
    if isinstance(error, exceptions.NoRegionError):
        return Problem("no region is set", "export AWS_REGION=eu-central-1 (or another one)")
    if isinstance(error, exceptions.RefreshWithMFAUnsupportedError):
        remedy = "repeat the command with a new MFA code; the profile's duration_seconds makes sessions longer"
        return Problem("the role's session has ended", remedy)
    if isinstance(error, exceptions.CredentialRetrievalError):
        return _explain_retrieval(error)
    message = " ".join(str(error).split()).rstrip(".")
    if isinstance(error, exceptions.ProfileNotFound):
        return Problem(message, "set AWS_PROFILE to one of `aws configure list-profiles`")
    if isinstance(error, SETTINGS_ERRORS):
        return Problem(message, "correct that in your AWS settings, whose sources `aws configure list` shows")
    if isinstance(error, exceptions.LoginInsufficientPermissions):
        return Problem("the session of `aws login` cannot be renewed", "ask for the right signin:CreateOAuth2Token")
    if isinstance(error, SESSION_ERRORS):
        return Problem("your AWS session is missing or has expired", _advise_sign_in())
    return None


def _explain_refusal(error: exceptions.ClientError) -> Problem | None:
    """Explain an error that AWS has answered with, or return None if the credentials are not its cause."""
    code = code_of(error)
    rejected = f"AWS rejects the credentials: {code}"  # its message may repeat the session's token
    if code in EXPIRED:
        return Problem(rejected, _advise_sign_in())
    # AWS also does not know a valid key in a region that the account has not enabled.
    if code in UNKNOWN_KEY:
        return Problem(rejected, f"{_advise_sign_in()}; if they are right, enable the region for the account")
    if code in WRONG_SIGNATURE:
        return Problem(rejected, "check the secret key, and this machine's clock")
    # Any other refusal is about credentials only if it answers a request for them, and if a retry would not help.
    if error.operation_name not in SIGN_IN_REQUESTS or code in TRANSIENT:
        return None
    if error.operation_name == "AssumeRole" and not _find_profile("role_arn"):  # a command's own request
        return None
    # This request renews the token of an SSO session.
    if error.operation_name == "CreateToken":
        return Problem("your AWS session is missing or has expired", _advise_sign_in())
    cause = f"AWS refuses the role: {message_of(error) or code}"
    if "MultiFactorAuthentication" in cause:
        return Problem(cause, "wait for the next MFA code, because each works only once")
    return Problem(cause, "check the role that the profile names, and ask its administrator whether you may use it")


def _explain_retrieval(error: exceptions.CredentialRetrievalError) -> Problem:
    """Explain why a provider, such as a role or a `credential_process`, has returned no credentials."""
    details: Mapping[str, Any] = error.kwargs
    provider = details["provider"]
    reason = " ".join(str(details["error_msg"]).split()).rstrip(".")
    if provider == PROCESS:
        cause = f"the profile's credential_process has failed ({reason or 'it gives no reason'})"
        return Problem(cause, "run that program yourself: it has to print valid credentials as JSON")
    if provider == ROLE and needs_mfa_code():
        return Problem(reason, "enter the code in a terminal, or export the keys of `aws configure export-credentials`")
    return Problem(f"no credentials from {provider} ({reason})", _advise_sign_in())


def _advise_sign_in() -> str:
    """Return how the user renews the kind of credentials that they have."""
    if _has_keys_in_environment():
        return "export new keys, or unset AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, which hide your profile"
    for command, settings in (("aws login", ["login_session"]), ("aws sso login", ["sso_session", "sso_start_url"])):
        if name := _find_profile(*settings):
            return f"run `{command}`" if name == "default" else f"run `AWS_PROFILE={shlex.quote(name)} {command}`"
    if _find_profile("credential_process"):
        return "sign in again with the program of the profile's credential_process"
    if _find_profile("web_identity_token_file"):
        return "renew the profile's web_identity_token_file"
    return "run `aws login`, `aws configure sso` or `aws configure`, or set AWS_PROFILE"


def _has_keys_in_environment() -> bool:
    return bool(os.environ.get("AWS_ACCESS_KEY_ID"))


def _find_profile(*settings: str) -> str | None:
    """Return the name of the profile that has one of these settings, or None.

    The search begins with the selected profile, and follows each profile's `source_profile`.
    """
    session = open_settings()
    profiles: dict[str, Mapping[str, Any]] = dict(session.full_config["profiles"])
    name = session.profile or "default"
    # Each visited profile is removed, so that the search ends even if a profile is its own source.
    while (profile := profiles.pop(name, None)) is not None:
        if any(setting in profile for setting in settings):
            return str(name)
        name = profile.get("source_profile")
    return None
