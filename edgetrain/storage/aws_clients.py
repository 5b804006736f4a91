"""Create boto3 clients, for functions, commands, jobs and endpoints alike.

Some settings of botocore's `Config`, such as `payload_signing_enabled` under `s3`, change how requests are signed.
botocore applies them to the client of any service that gets them, but only S3 accepts such requests.
So only this module builds botocore's `Config`, and it gives S3's settings only to S3's clients.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any


@dataclass(frozen=True, kw_only=True)
class ClientOptions:
    """Time-outs, retries and connections of the clients of any service. Times are in seconds."""

    connect_timeout: float = 5
    read_timeout: float = 60
    #: The most attempts of a request, including the first.
    attempts: int = 5
    #: The size of the pool of open connections.
    connections: int = 32
    tcp_keepalive: bool | None = None
    #: Whether botocore checks a call's parameters before it sends them.
    validates_parameters: bool = True
    #: None selects those of the environment.
    proxies: dict[str, str] | None = None
    #: Further arguments of botocore's `Config`, which only S3's clients get.
    only_for_s3: Mapping[str, Any] = field(default_factory=dict)


def create_client(
    session: Any, service: str, options: ClientOptions, *, region: str | None = None, endpoint: str | None = None
) -> Any:
    """Return a service's client in a boto3 session. Region and endpoint are the session's by default."""
    from botocore.config import Config  # imported late, so that the command line starts without botocore

    config = Config(
        connect_timeout=options.connect_timeout,
        read_timeout=options.read_timeout,
        retries={"mode": "standard", "total_max_attempts": options.attempts},
        max_pool_connections=options.connections,
        tcp_keepalive=options.tcp_keepalive,
        parameter_validation=options.validates_parameters,
        proxies=options.proxies,
        **(options.only_for_s3 if service == "s3" else {}),
    )
    return session.client(service, region_name=region, endpoint_url=endpoint, config=config)
