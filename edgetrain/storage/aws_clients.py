"""Create boto3 clients, for functions, commands, jobs and endpoints alike.

botocore applies a signer's settings to any client that gets them, and only S3 accepts what S3's signer sends.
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
    attempts: int = 5
    connections: int = 32
    tcp_keepalive: bool | None = None
    validates_parameters: bool = True
    #: None selects those of the environment.
    proxies: dict[str, str] | None = None
    #: Further arguments of botocore's `Config`.
    only_for_s3: Mapping[str, Any] = field(default_factory=dict)


def create_client(
    session: Any, service: str, options: ClientOptions, *, region: str | None = None, endpoint: str | None = None
) -> Any:
    """Return a service's client in a boto3 session. Region and endpoint are the session's by default."""
    from botocore.config import Config  # commands import it only when they run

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
