"""The stack of the resources that outlive all others. They are retained even if it is deleted."""

from aws_cdk import RemovalPolicy, Stack
from aws_cdk import aws_kms as kms
from constructs import Construct

from edgetrain.deployment.constructs.encryption_key import EncryptionKey
from edgetrain.deployment.constructs.outputs import add_outputs
from edgetrain.deployment.constructs.storage import StorageResources


class StorageStack(Stack):
    """The buckets, the state table and the publisher's key.

    With `own_key` the data are encrypted with a customer-managed key. `recovery_days` is how long the buckets keep
    replaced and deleted objects. "The ledger" in the description is the state table.
    """

    def __init__(
        self, scope: Construct, construct_id: str, *, own_key: bool = False, recovery_days: int | None = None
    ) -> None:
        super().__init__(scope, construct_id, description="Edgetrain: data, runs, models and the ledger")
        key = EncryptionKey(self, "Encryption").key if own_key else None
        # The id `Default` does not become part of logical ids, so the resources are named as if they were the stack's
        # own. A changed logical id would make CloudFormation replace its resource.
        self.storage = StorageResources(self, "Default", key=key, recovery_days=recovery_days).storage
        #: Signs published versions and roll-outs. Devices store its public key permanently:
        #: with a new key they would have to enrol again.
        self.publisher = kms.Key(
            self,
            "PublisherKey",
            description="Edgetrain: signs models and roll-outs for devices",
            key_spec=kms.KeySpec.ECC_NIST_P256,
            key_usage=kms.KeyUsage.SIGN_VERIFY,
            removal_policy=RemovalPolicy.RETAIN,
        )
        add_outputs(self, {**self.storage.outputs(), "PublisherKeyId": self.publisher.key_id})
