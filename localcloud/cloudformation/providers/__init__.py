"""The supported resource types, and their *providers*: the objects that create, change and delete resources.

Most types are described as data: a `ResourceType`, called a *row*, names the API operation for each step, and
`TypeProvider` follows it. A new type is usually one more row in `table.py`. A type that needs more has a subclass or
its own provider. For all other types, moto's model is used if it has one.
"""

from collections.abc import Iterable, Iterator

from localcloud.cloudformation.custom.kinds import has_handler
from localcloud.cloudformation.custom.provider import Ask, CustomProvider
from localcloud.cloudformation.providers import (
    apigatewayv2,
    cognito,
    functions,
    global_tables,
    logs,
    networks,
    notebooks,
    s3,
    stepfunctions,
)
from localcloud.cloudformation.providers.cdk import AutoDeleteObjectsProvider, LogRetentionProvider
from localcloud.cloudformation.providers.events import RuleProvider
from localcloud.cloudformation.providers.moto_models import moto_provider
from localcloud.cloudformation.providers.policies import PolicyProvider, TopicPolicyProvider
from localcloud.cloudformation.providers.resource_type import TypeProvider
from localcloud.cloudformation.providers.sagemaker import EndpointProvider
from localcloud.cloudformation.providers.table import TABLE
from localcloud.cloudformation.resources import Provider
from localcloud.loopback import Loopback

ROWS = (
    *TABLE,
    *apigatewayv2.TYPES,
    *cognito.TYPES,
    functions.FUNCTION,
    s3.BUCKET_POLICY,
    stepfunctions.STATE_MACHINE,
)
#: Rows whose provider does more than the row describes.
EXTENDED = (
    (cognito.CLIENT, cognito.UserPoolClientProvider),
    (cognito.RESOURCE_SERVER, cognito.ResourceServerProvider),
    (functions.LAYER_VERSION, functions.LayerVersionProvider),
    (global_tables.GLOBAL_TABLE, global_tables.GlobalTableProvider),
    (logs.LOG_GROUP, logs.LogGroupProvider),
    (notebooks.INSTANCE, notebooks.NotebookInstanceProvider),
    (notebooks.LIFECYCLE, notebooks.RecordProvider),
    (s3.BUCKET, s3.BucketProvider),
)
#: Types without a row.
OTHERS = (
    AutoDeleteObjectsProvider,
    EndpointProvider,
    LogRetentionProvider,
    PolicyProvider,
    RuleProvider,
    TopicPolicyProvider,
)

#: Types that moto has and this cloud rejects: archives would stay empty, and versions would have no ids.
REFUSED = frozenset({"AWS::Events::Archive", "AWS::Lambda::Version"})


class Providers:
    """Finds the provider of a type."""

    def __init__(self, clients: Loopback, others: Iterable[Provider] = (), ask: Ask | None = None) -> None:
        """`others` are providers that need more of the cloud than its clients.

        `ask` sends the requests of custom resources.
        """
        self._ask = ask
        # `of` adds further types on first use, with None for one that is not supported.
        self._known: dict[str, Provider | None] = {
            provider.kind: provider for provider in (*_providers(clients), *others)
        }

    def of(self, kind: str) -> Provider | None:
        """Return the provider of a type, or None if the type is not supported."""
        # This is a custom resource, which a function of the application creates, changes and deletes.
        if has_handler(kind):
            return None if self._ask is None else CustomProvider(kind, self._ask)
        if kind not in self._known:
            self._known[kind] = None if kind in REFUSED else moto_provider(kind)
        return self._known[kind]


def _providers(clients: Loopback) -> Iterator[Provider]:
    yield from (TypeProvider(row, clients) for row in ROWS)
    yield from (provider(row, clients) for row, provider in EXTENDED)
    yield from (provider(clients) for provider in OTHERS)
    yield from networks.PROVIDERS
