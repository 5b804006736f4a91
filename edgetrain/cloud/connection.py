"""`Connection`: which cloud the SDK talks to, and with which credentials. It makes all boto3 clients.

The *embedded cloud* is Edgetrain's emulation of AWS on this machine. A connection to it has an `endpoint`, and one to
AWS usually has none. But `find_connection` in `clouds.py` also takes any URL in `AWS_ENDPOINT_URL` as the endpoint, and
`resolve` fills in one from the user's profile.
"""

import os
from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any

from edgetrain.common.proxies import proxy_for
from edgetrain.errors import UsageError
from edgetrain.storage.aws_clients import ClientOptions, create_client
from localcloud.proxies import reached_directly

#: Access key for the embedded cloud, which accepts any key.
EMBEDDED_KEY = "edgetrain"
EMBEDDED_REGION = "us-east-1"


def region_of_environment() -> str | None:
    """Return the region that the environment selects, as the CDK and the AWS CLI read it; None if the profile decides.

    boto3 would ignore `AWS_REGION`.
    """
    return os.environ.get("AWS_REGION") or os.environ.get("AWS_DEFAULT_REGION") or None


@dataclass(frozen=True)
class Connection:
    """An endpoint with its credentials. Fields that are None come from the user's AWS settings."""

    endpoint: str | None = None
    region: str | None = None
    access_key: str | None = None
    secret_key: str | None = None
    #: Of a role's session.
    session_token: str | None = None
    #: The stack with `edgetrain.cdk.FederatedTraining`, if that is deployed in place of the application.
    stack: str | None = None

    @classmethod
    def embedded(cls, endpoint: str, region: str = EMBEDDED_REGION) -> "Connection":
        """Return a connection to an embedded cloud."""
        return cls(endpoint, region, EMBEDDED_KEY, EMBEDDED_KEY)

    @property
    def is_local(self) -> bool:
        """Return whether there is an `endpoint`. Callers take any endpoint for an embedded cloud, whatever its host."""
        return self.endpoint is not None

    def client(self, service: str) -> Any:
        """Return a boto3 client that retries throttled requests and broken connections."""
        from edgetrain.cloud.credentials import load_credentials  # commands import botocore only when they run

        # Load the credentials now, so that a failure becomes one of botocore's errors, which can be explained to the
        # user.
        load_credentials(self._session)
        options = ClientOptions(attempts=3 if self.is_local else 5, proxies=self._proxies())
        client = create_client(self._session, service, options, endpoint=self.endpoint)
        # botocore calls this with each response before it parses that.
        client.meta.events.register("before-parse", _refuse_page)
        return client

    def in_region(self, region: str) -> "Connection":
        """Return the same connection to another region."""
        return replace(self, region=region)

    @cached_property
    def account(self) -> str:
        """The id of the credentials' account."""
        return str(self.client("sts").get_caller_identity()["Account"])

    def resolve(self) -> "Connection":
        """Return the connection with the region and the endpoint of the user's profile filled in.

        This is for other programs that we start, which may read the profile differently. If the profile's role needs an
        MFA code, the result also has the session's keys, so that each program does not ask for another code.
        """
        from edgetrain.cloud.credentials import load_credentials, needs_mfa_code, open_settings

        endpoint = self.endpoint or open_settings().get_scoped_config().get("endpoint_url")
        resolved = replace(self, region=self._session.region_name, endpoint=endpoint)
        if self.access_key is not None or not needs_mfa_code() or (keys := load_credentials(self._session)) is None:
            return resolved
        return replace(resolved, access_key=keys.access_key, secret_key=keys.secret_key, session_token=keys.token)

    def place(self) -> str:
        """Return where the requests go, for messages: the account and the region on AWS."""
        return "this cloud" if self.is_local else self.account_and_region()

    def account_and_region(self) -> str:
        """Return a text such as `account 123456789012, region eu-central-1`."""
        return f"account {self.account}, region {self._session.region_name}"

    def _proxies(self) -> dict[str, str] | None:
        """Return {} for an endpoint that is reached directly, or None to use the proxies of the environment."""
        return {} if self.endpoint is not None and proxy_for(self.endpoint) is None else None

    @cached_property
    def _session(self) -> Any:
        from boto3.session import Session

        from edgetrain.cloud.credentials import open_settings

        return Session(
            aws_access_key_id=self.access_key,
            aws_secret_access_key=self.secret_key,
            aws_session_token=self.session_token,
            region_name=self.region or region_of_environment(),
            botocore_session=open_settings(),
        )

    def environment(self) -> dict[str, str]:
        """Return the environment variables with which any AWS client uses the same cloud."""
        wanted = {
            "AWS_ENDPOINT_URL": self.endpoint,
            "AWS_ACCESS_KEY_ID": self.access_key,
            "AWS_SECRET_ACCESS_KEY": self.secret_key,
            "AWS_SESSION_TOKEN": self.session_token,
            "AWS_DEFAULT_REGION": self.region,
            "AWS_REGION": self.region,
            # These variables add this machine to `NO_PROXY`.
            **({} if self._proxies() is None else reached_directly()),
        }
        return {name: value for name, value in wanted.items() if value is not None}


def _refuse_page(response_dict: Mapping[str, Any], **_: Any) -> None:
    """Reject an HTML page with a 4xx status as a response. A page with any other status is left to botocore.

    AWS sends JSON or XML, so the page comes from a proxy, and botocore cannot read it.

    Raises:
        UsageError: the response is such a page.
    """
    status = response_dict["status_code"]
    kind = response_dict["headers"].get("content-type", "")
    if 400 <= status < 500 and kind.startswith("text/html"):
        raise UsageError(
            f"a proxy answered instead of AWS (status {status}): ask its administrator for access, "
            "or add the host to NO_PROXY"
        )
