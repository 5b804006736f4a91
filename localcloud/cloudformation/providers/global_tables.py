"""The provider of `AWS::DynamoDB::GlobalTable`, which the CDK's `TableV2` creates.

A global table has a replica in each of its regions. This cloud has a single region, so the provider converts the
properties into those of an ordinary `AWS::DynamoDB::Table`, and leaves the work to `TypeProvider`. That class manages
resources by a `ResourceType`: a *row* of `TABLE`, which lists a type's API calls and is not a DynamoDB table.
`__init__.py` registers the provider with the row `GLOBAL_TABLE`.

`Declared` is a resource as the template wants it, and `Resource` the record of an existing one.
"""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any, Final

from localcloud.cloudformation.providers.resource_type import ResourceType, TypeProvider
from localcloud.cloudformation.providers.table import TABLE
from localcloud.cloudformation.resources import Declared, Made, Resource
from localcloud.loopback import Loopback
from localcloud.place import REGION

#: The properties that a global table and an ordinary one both have at the top level.
SHARED: Final = (
    *("TableName", "AttributeDefinitions", "KeySchema", "BillingMode", "GlobalSecondaryIndexes"),
    *("LocalSecondaryIndexes", "StreamSpecification", "SSESpecification", "TimeToLiveSpecification"),
)
#: The properties of an ordinary table that a global table has in each entry of its `Replicas`.
REGIONAL: Final = ("DeletionProtectionEnabled", "PointInTimeRecoverySpecification", "TableClass", "Tags")
(_TABLE,) = (row for row in TABLE if row.kind == "AWS::DynamoDB::Table")
#: The ordinary table's row, under the global table's type.
GLOBAL_TABLE: Final = replace(_TABLE, kind="AWS::DynamoDB::GlobalTable")


class GlobalTableProvider(TypeProvider):
    """Creates a table with the settings of this region."""

    def __init__(self, row: ResourceType, clients: Loopback) -> None:
        super().__init__(row, clients)
        # A template may have these properties, and not those of the ordinary table's row.
        self.properties = frozenset({*SHARED, "Replicas"})

    def create(self, declared: Declared) -> Made:
        return super().create(replace(declared, properties=_as_table(declared.properties)))

    def update(self, resource: Resource, declared: Declared) -> Made:
        before = _as_table(resource.properties)
        wanted = _as_table(declared.properties)
        return super().update(replace(resource, properties=before), replace(declared, properties=wanted))

    def delete(self, resource: Resource) -> None:
        super().delete(replace(resource, properties=_as_table(resource.properties)))


def _as_table(properties: Mapping[str, Any]) -> dict[str, Any]:
    """Convert a global table's properties into those of an ordinary table in this cloud's region.

    Raises:
        ValueError: the table has replicas in other regions, or provisioned capacity.
    """
    regions = {replica["Region"]: replica for replica in properties["Replicas"]}
    if set(regions) != {REGION}:
        raise ValueError(f"Replicas are in {', '.join(sorted(regions))}: the embedded cloud has {REGION} only")
    if properties.get("BillingMode") != "PAY_PER_REQUEST":
        raise ValueError("BillingMode of a global table has to be PAY_PER_REQUEST in the embedded cloud")
    known = {
        **{name: properties.get(name) for name in SHARED},
        **{name: regions[REGION].get(name) for name in REGIONAL},
    }
    return {name: value for name, value in known.items() if value is not None}
