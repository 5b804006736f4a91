"""Access moto's records of models, configurations and endpoints.

A *configuration* is SageMaker's endpoint configuration. moto's parts are imported inside the functions, because
importing a service takes up to a second. test_moto_hooks.py tests the internals that this module uses.
"""

from collections.abc import Iterable, Mapping
from types import SimpleNamespace
from typing import Any

from localcloud.moto_internals import sagemaker_model, set_variants
from localcloud.place import ACCOUNT, PARTITION, REGION


def find_model(name: str) -> Any:
    """Return moto's model, or None."""
    return sagemaker_model(_backend(), name)


def find_config(name: str) -> dict[str, Any] | None:
    """Return a configuration in the form of DescribeEndpointConfig, or None."""
    config = _backend().endpoint_configs.get(name)
    return None if config is None else dict(config.response_object)


def find_endpoint(name: str) -> Any:
    """Return moto's endpoint, or None. DescribeEndpoint returns its fields."""
    return _backend().endpoints.get(name)


def endpoints() -> dict[str, Any]:
    """Return moto's endpoints by name."""
    known: dict[str, Any] = _backend().endpoints
    return known


def enter(endpoint: Any, status: str, reason: str | None = None) -> None:
    """Put an endpoint into the status that DescribeEndpoint then returns. `reason` is its FailureReason."""
    from localcloud.moto_internals import utcnow

    endpoint.endpoint_status = status
    endpoint.failure_reason = reason
    endpoint.last_modified_time = utcnow()


def use_config(endpoint: Any, name: str, config: dict[str, Any]) -> None:
    """Set the endpoint's configuration."""
    endpoint.endpoint_config_name = name
    set_variants(endpoint, config["ProductionVariants"])


def know_job(name: str, arn: str, tags: Iterable[Mapping[str, str]]) -> None:
    """Create moto's record of a training job, which its operations on tags require.

    The embedded cloud runs the job itself, so this stand-in has only the ARN and the tags.
    """
    _backend().training_jobs[name] = SimpleNamespace(arn=arn, tags=[dict(tag) for tag in tags])


def tags_of_job(name: str) -> list[dict[str, str]]:
    """Return the current tags of a training job."""
    return [dict(tag) for tag in _backend().training_jobs[name].tags]


def endpoint_arn(name: str) -> str:
    """Return an endpoint's ARN, which has its name in lower case."""
    return f"arn:{PARTITION}:sagemaker:{REGION}:{ACCOUNT}:endpoint/{name.lower()}"


def _backend() -> Any:
    from localcloud.moto_internals import sagemaker_backends

    return sagemaker_backends[ACCOUNT][REGION]
