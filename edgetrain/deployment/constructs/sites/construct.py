"""The construct `Site`: a data owner's part of a federation, in the owner's account.

The work is divided so that no function can both read the owner's data and reach the internet. This file creates the
functions, `walls.py` has their grants and the isolated network, and `workflow.py` calls them in turn. Users import the
construct as `edgetrain.cdk.Site`.

`rules` is the site's *policy*: the owner's settings for which data may be read, and what may leave. An `Objects` value,
such as `site_walls.COURIER`, lists the key patterns that a role may read, write or delete in one bucket.
`acknowledge_objects` gives the linter cdk-nag the reason for the wildcards in those patterns. The *target* is the
platform for which the code is packaged: AWS, or this machine for the embedded cloud.

The docstrings of `Site` and its constructor are published in docs/reference/python.md.
"""

import os
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from aws_cdk import CfnOutput, Duration, Stack, Token
from aws_cdk import aws_iam as iam
from aws_cdk import aws_lambda as lambda_
from aws_cdk import aws_s3 as s3
from aws_cdk import aws_stepfunctions as sfn
from constructs import Construct

from edgetrain import limits
from edgetrain.aws.grants import Objects
from edgetrain.clients.site.policy_file import policy_of, read_policy
from edgetrain.common.application.places import application_dir
from edgetrain.contracts import WAKE_PREFIX, SitePolicy
from edgetrain.deployment.constructs.access import acknowledge_objects, build_bucket_statements
from edgetrain.deployment.constructs.layers import Layers
from edgetrain.deployment.constructs.least_privilege_function import LeastPrivilegeFunction
from edgetrain.deployment.constructs.physical_names import get_short_stack_id
from edgetrain.deployment.constructs.sites import walls as site_walls
from edgetrain.deployment.constructs.sites.job import SiteTrainingJob
from edgetrain.deployment.constructs.sites.workflow import SiteWorkflow
from edgetrain.deployment.constructs.state_functions import SMALL_MB
from edgetrain.deployment.constructs.storage import resolve_recovery_days
from edgetrain.deployment.constructs.targets import resolve_target
from edgetrain.deployment.naming import SITE_OUTPUT_PREFIX
from edgetrain.deployment.packaging.contexts import site_context
from edgetrain.deployment.packaging.layers import build_layers
from edgetrain.errors import SiteInvalid

#: The courier holds only some parts of a file. Its memory gives it the processor time to move them.
COURIER_MB: Final = 1024
#: The time limits of two functions.
COURIER_SECONDS = limits.LAMBDA_TIMEOUT_SECONDS
WAKE_SECONDS = 60


class Site(Construct):
    """A site (docs/sites.md): a bucket, three functions and a state machine. The operator can only wake it.

    The commands `edgetrain site ...` find it by the name of its stack (`--stack NAME`).
    The bucket and its policy outlive the stack.

    Attributes:
        bucket: The site's key, its work in progress, and its audit log.
        state_machine: Does one piece of work for each execution.
        functions: `SiteWake`, which the operator may invoke; `SiteCourier`, which talks to the operator but cannot
            read data; and `SiteTrain`, which reads data but can reach only S3. With the policy's `instance_type`,
            SageMaker jobs take the place of `SiteTrain` (docs/sites.md#long-work-at-a-site).
    """

    def __init__(
        self,
        scope: Construct,
        construct_id: str,
        *,
        policy: str | os.PathLike[str] | Mapping[str, Any],
        architecture: lambda_.Architecture | None = None,
        recovery_days: int | None = None,
    ) -> None:
        """Add the resources to the stack. The first synthesis downloads the functions' packages.

        Args:
            scope: A stack, or a construct in it. A stack can have only one `Site`.
            construct_id: The id in this scope.
            policy: The file that `edgetrain site new` has written, or its settings (docs/site_policy.md).
            architecture: `X86_64`, the default, or `ARM_64`.
            recovery_days: For how many days the bucket keeps deleted and replaced objects. 0 turns that off.
                Default: 35.

        Raises:
            SiteInvalid: The policy is invalid or for another account, or the stack has this construct already.
            UsageError: `recovery_days` is invalid.
        """
        recovery_days = resolve_recovery_days(recovery_days)
        rules = policy_of(policy, "policy") if isinstance(policy, Mapping) else read_policy(Path(policy))
        _check_stack(Stack.of(scope), rules)
        super().__init__(scope, construct_id)
        self._target = resolve_target(self, architecture)
        self._application = application_dir()
        layers = Layers(
            self,
            "Layers",
            target=self._target,
            archives=build_layers(self._target, self._application),
            # `layers.with_extra` adds this optional layer, with which the courier signs. `layers.plain` lacks it.
            extra="signatures",
        )
        self._bucket = site_walls.create_site_bucket(self, recovery_days)
        courier = self._create_function(
            "SiteCourier", layers.with_extra, site_walls.COURIER, COURIER_MB, COURIER_SECONDS
        )
        # The courier signs the site's requests, so only its role may read the site's private keys.
        site_walls.restrict_keys_to_courier(self._bucket, courier.role)
        train = self._create_trainer(rules, layers)
        machine = SiteWorkflow(self, "Workflow", policy=rules, courier=courier, train=train).state_machine
        wake = self._create_wake_function(rules, layers, machine)
        self.bucket: s3.IBucket = self._bucket
        self.state_machine: sfn.IStateMachine = machine
        # If a SageMaker job trains, `train` is not a function, and is left out.
        self.functions: dict[str, lambda_.Function] = {
            part.name: part.function for part in (wake, courier, train) if isinstance(part, LeastPrivilegeFunction)
        }
        # The commands `edgetrain site ...` read these outputs. They find them by their exact names, so the logical ids
        # that the CDK would generate are overridden below.
        outputs = {
            "Bucket": self._bucket.bucket_name,
            "Courier": courier.function.function_arn,
            "Wake": wake.function.function_arn,
            "StateMachine": machine.state_machine_arn,
            "Policy": rules.sha256,
            # This output shows that the state machine can run a *trial*, which only checks that the data can be read.
            "Trial": "read",
        }
        for name, value in outputs.items():
            CfnOutput(self, f"{name}Output", value=value).override_logical_id(SITE_OUTPUT_PREFIX + name)

    def _create_trainer(self, rules: SitePolicy, layers: Layers) -> LeastPrivilegeFunction | SiteTrainingJob:
        """Create the part that reads the data and trains, in an isolated VPC.

        It is a Lambda function, or a SageMaker job if the policy has an instance type.
        """
        # `data` has pairs: one of the owner's buckets, and the objects in it that the policy allows to be read.
        data = site_walls.build_data_grants(self, rules)
        grants = [statement for bucket, objects in data for statement in build_bucket_statements(objects, bucket)]
        # These are the KMS keys with which the owner's data are encrypted.
        if rules.data_keys:
            grants.append(iam.PolicyStatement(actions=["kms:Decrypt"], resources=[*rules.data_keys]))
        network = site_walls.create_isolated_network(self, self._bucket, [bucket for bucket, _ in data])
        train: LeastPrivilegeFunction | SiteTrainingJob
        if rules.instance_type is None:
            train = self._create_function(
                "SiteTrain",
                layers.select_layers("site"),
                site_walls.TRAIN,
                rules.memory_mb,
                limits.LAMBDA_TIMEOUT_SECONDS,
                grants=grants,
                network=network,
                disk_mb=rules.disk_mb,
            )
        else:
            train = SiteTrainingJob(
                self,
                "SiteTrainJob",
                policy=rules,
                context=site_context(self._target, self._application, rules.requirements),
                bucket=self._bucket,
                network=network,
                grants=[*build_bucket_statements(site_walls.TRAIN, self._bucket), *grants],
            )
            acknowledge_objects(site_walls.TRAIN, train.role, self._bucket)
        for bucket, objects in data:
            acknowledge_objects(objects, train.role, bucket)
        return train

    def _create_wake_function(
        self, rules: SitePolicy, layers: Layers, machine: sfn.IStateMachine
    ) -> LeastPrivilegeFunction:
        """Create the function that the operator's account may invoke to start the site's state machine."""
        wake = self._create_function(
            "SiteWake",
            layers.plain,
            site_walls.WAKE,
            SMALL_MB,
            WAKE_SECONDS,
            grants=[iam.PolicyStatement(actions=["states:StartExecution"], resources=[machine.state_machine_arn])],
            # The operator's role may invoke only functions whose names have this prefix (`grant_wake_sites`).
            function_name=WAKE_PREFIX + get_short_stack_id(),
        )
        wake.function.add_environment("STATE_MACHINE", machine.state_machine_arn)
        # The policy limits how often the operator may wake the site.
        wake.function.add_environment("WAKES_PER_DAY", str(rules.wakes_per_day))
        # The whole account is admitted, because the operator's roles change whenever its stack is recreated.
        wake.function.add_permission("Operator", principal=iam.AccountPrincipal(rules.operator))
        return wake

    def _create_function(
        self,
        name: str,
        layers: Sequence[lambda_.ILayerVersion],
        objects: Objects,
        memory_mb: int,
        seconds: int,
        *,
        grants: Sequence[iam.PolicyStatement] = (),
        **more: Any,
    ) -> LeastPrivilegeFunction:
        """Create one of the site's functions.

        `objects` is its access to the site's bucket, `grants` are its further permissions, and `seconds` is its time
        limit. `more` is passed to `LeastPrivilegeFunction`.
        """
        function = LeastPrivilegeFunction(
            self,
            f"{name}Function",
            kind="site's function",
            name=name,
            target=self._target,
            layers=layers,
            grants=[*build_bucket_statements(objects, self._bucket), *grants],
            environment={"SITE_BUCKET": self._bucket.bucket_name},
            memory_mb=memory_mb,
            timeout=Duration.seconds(seconds),
            lambdas=self._application / "lambdas",
            **more,
        )
        acknowledge_objects(objects, function.role, self._bucket)
        return function


def _check_stack(stack: Stack, rules: SitePolicy) -> None:
    """Raise `SiteInvalid` if the policy is not for the stack's account, or if the stack already has a `Site`."""
    if rules.account is None:
        raise SiteInvalid(
            "the policy has no account, so the site is a server and needs no stack: run `edgetrain site serve`"
        )
    # A stack that names no account has only a placeholder for it, which cannot be compared.
    if not Token.is_unresolved(stack.account) and stack.account != rules.account:
        raise SiteInvalid(
            f"the policy is for account {rules.account}, and the stack for {stack.account}: deploy it to that account"
        )
    for other in stack.node.find_all():
        if isinstance(other, Site) and Stack.of(other) is stack:
            raise SiteInvalid(
                f"stack {stack.node.path} has a Site already: expected one in each stack, "
                "because commands find it by its name"
            )
