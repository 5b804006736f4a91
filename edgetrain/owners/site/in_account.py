"""The `Home` of a site that is a stack in its owner's account.

A `Home` (`homes.py`) is how the owner's commands and `Site` (`sdk/sites/owner.py`) reach a site, whether it runs on a
server or in an account. This code runs on the owner's machine, with the owner's credentials.

The site's *policy* says what the owner allows, and has the `rules` and the location of the data for each task. The
stack has a bucket, a state machine, the *courier*, which talks to the operator, and the *worker*, a function or a
SageMaker job that reads the data and trains. The stack's outputs name these resources.
"""

import json
import secrets
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from functools import cached_property
from pathlib import Path
from typing import Any

from edgetrain.clients.device.identity import is_on_this_machine
from edgetrain.clients.shared import layout
from edgetrain.clients.shared.handing_over import find_output
from edgetrain.clients.site.places import OpenData, Remedies, explained, in_buckets
from edgetrain.cloud.clouds import endpoint_of_environment, find_connection, poll_interval
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.outputs import stack_outputs
from edgetrain.cloud.s3_copies import S3Copies
from edgetrain.contracts import Asked, SiteNotes, SitePolicy, SiteStep, TaskPolicy
from edgetrain.deployment.naming import SITE_OUTPUT_PREFIX, SITE_STACK, prefix_of
from edgetrain.errors import DataFileInvalid, NotDeployed, SiteInvalid, TransientError
from edgetrain.migrations.folders.sites import check_site_format
from edgetrain.owners.site.data_keys import check_keys
from edgetrain.server.state.causes import failure_of
from edgetrain.storage.base import ObjectStore, read_record
from edgetrain.storage.executions import StepFunctionsExecutions
from edgetrain.storage.failures import translated
from edgetrain.storage.s3 import S3ObjectStore


class InAccount:
    """A site's `Home` in an account, reached with the owner's credentials.

    If the operator's API is on this machine, the account is one of the embedded cloud on `data_dir`. Otherwise it is on
    AWS.
    """

    def __init__(self, policy: SitePolicy, data_dir: Path, stack: str | None) -> None:
        """Use the stack named `stack`, or by default the one with the usual name for a site. Nothing is called yet."""
        self._policy = policy
        self._account = policy.account or ""
        self._data_dir = data_dir
        self._stack = stack or prefix_of() + SITE_STACK
        self.is_embedded = is_on_this_machine(policy.api or "")

    @cached_property
    def connection(self) -> Connection:
        """The owner's connection. Raises `SiteInvalid` if the credentials are of another account."""
        from edgetrain.cloud.accounts import connect_account

        # The embedded cloud gives out the account's credentials itself, unless the environment sets an endpoint.
        # Otherwise the user's own credentials are used, which may be of the wrong account.
        if self.is_embedded and endpoint_of_environment() is None:
            return connect_account(self._data_dir, self._account)
        connection = find_connection("local" if self.is_embedded else "aws", None, None)
        if connection.account != self._account:
            raise SiteInvalid(
                f"site {self._policy.name} is in account {self._account}, "
                f"and your credentials are of {connection.account}: use those of the site's account"
            )
        return connection

    @cached_property
    def store(self) -> ObjectStore:
        """The site's bucket. Raises `NotDeployed` if its stack is missing."""
        store = S3ObjectStore(self.connection.client("s3"), self._output("Bucket"))
        check_site_format(store, f"the bucket of site {self._policy.name}")
        return store

    @property
    def policy_in_force(self) -> str | None:
        """The SHA-256 of the policy with which the stack was deployed; None if it is not deployed."""
        return self._outputs().get(f"{SITE_OUTPUT_PREFIX}Policy")

    @property
    def how_to_deploy(self) -> str:
        """The command that deploys the site."""
        return "`edgetrain site deploy`" if self.is_embedded else f"`cdk deploy {self._stack}`"

    def deploy(self, say: Callable[[str], None]) -> None:
        """Deploy the site's stack to its account of the embedded cloud. `say` prints the progress."""
        from edgetrain.cloud.accounts import deploy_to_account

        deploy_to_account(
            self._data_dir, self._account, {"site": self._policy.as_deployed()}, [prefix_of() + SITE_STACK], say
        )

    def tell_courier(self, request: SiteStep) -> Asked:
        """Invoke the site's courier with one step, such as `join` or `leave`, and return its reply.

        The courier is the function that has the site's keys and talks to the operator.

        Raises:
            SiteInvalid: the courier has refused the step, or does not know it.
            TransientError: it has failed in another way.
        """
        payload = json.dumps(
            {
                **request.model_dump(exclude={"policy"}),
                "policy": json.loads(request.policy.as_deployed()),
                # The function by which the operator wakes the site. The step `join` needs its ARN.
                "wake": self._output("Wake"),
            }
        )
        with translated("the site's function"):
            reply = self.connection.client("lambda").invoke(FunctionName=self._output("Courier"), Payload=payload)
        if "FunctionError" in reply:
            fault = json.loads(reply["Payload"].read())
            # The deployed function does not know a step or a field of this request.
            if fault.get("errorType") == "ValidationError":
                raise SiteInvalid(f"the deployed site does not know this command: run {self.how_to_deploy}")
            kind = SiteInvalid if fault.get("errorType") == SiteInvalid.__name__ else TransientError
            raise kind(fault.get("errorMessage", "the site's function has failed"))
        return Asked.model_validate_json(reply["Payload"].read())

    @contextmanager
    def data(self) -> Iterator[OpenData]:
        """Yield a function that copies a task's data from S3 to this machine. The copies are deleted afterwards.

        The function takes the task's name and its rules, and returns the folder of the copy and a hash of the data. It
        raises `DataFileInvalid` if the owner cannot read the data, if they are in another region than the site, or if
        they are encrypted with a KMS key that the policy does not name.
        """
        s3 = self.connection.client("s3")
        remedies = Remedies(
            bucket=f"expected a bucket of account {self._account} that you may read",
            key=(
                "expected an enabled key with which you may decrypt (kms:Decrypt), "
                "because the check reads the data on this machine"
            ),
        )
        with closing(S3Copies()) as copies:
            copied = in_buckets(lambda bucket: S3ObjectStore(s3, bucket), copies.folder, remedies)

            def open_data(task: str, rules: TaskPolicy) -> tuple[Path, str]:
                with explained(rules.data, remedies):
                    self._check_region(s3, rules)
                    check_keys(self.connection, self._policy, rules)
                return copied(task, rules)

            yield open_data

    def try_reading(self, say: Callable[[str], None]) -> None:
        """Let the deployed function or job open the data of all tasks, with its own role and network.

        Nothing leaves the site.

        Raises:
            DataFileInvalid: it cannot read them.
            SiteInvalid: it did not run.
        """
        # This reading is called a *trial*. Only a stack that supports it has the output `Trial`.
        if f"{SITE_OUTPUT_PREFIX}Trial" not in self._outputs():
            say(f"The deployed site cannot try its own access to the data: run {self.how_to_deploy}.")
            return
        if self._policy.instance_type is not None:
            say(f"A job on {self._policy.instance_type} tries to read the data, which takes some minutes ...")
        executions = StepFunctionsExecutions(self.connection.client("stepfunctions"), self._output("StateMachine"))
        # This random id names both the execution and the objects that it writes to the site's bucket.
        attempt = secrets.token_hex(16)
        executions.start(attempt, json.dumps({"attempt": attempt}))
        while (execution := executions.named(attempt)) is not None and execution.status == "RUNNING":
            time.sleep(poll_interval(self.is_embedded))
        if execution is None or execution.status != "SUCCEEDED":
            cause = (
                "it is unknown"
                if execution is None
                else failure_of(execution.error or "", execution.cause or execution.status).cause
            )
            raise SiteInvalid(
                f"the site's trial of reading its data did not finish ({cause}): "
                f"see execution {attempt} of its state machine"
            )
        # A trial stores an output only if the reading has failed. The reason is in the notes for the owner.
        if find_output(self.store, attempt) is not None:
            raise DataFileInvalid(read_record(self.store, layout.notes(attempt), SiteNotes).notes[0])

    def _check_region(self, s3: Any, rules: TaskPolicy) -> None:
        """Raise `DataFileInvalid` if the bucket with a task's data is not in the region of the client `s3`."""
        bucket, _ = rules.in_s3 or ("", "")
        # S3 returns no location for a bucket in us-east-1.
        region = s3.get_bucket_location(Bucket=bucket).get("LocationConstraint") or "us-east-1"
        if region != s3.meta.region_name:
            raise DataFileInvalid(
                f"{rules.data} is in {region}, not in {s3.meta.region_name}: "
                f"deploy the site there (AWS_REGION={region})"
            )

    def _outputs(self) -> dict[str, str]:
        return stack_outputs(self.connection, self._stack)

    def _output(self, name: str) -> str:
        """Return an output of the site's stack by its name without the prefix, or raise `NotDeployed`."""
        found = self._outputs().get(SITE_OUTPUT_PREFIX + name)
        if found is None:
            raise NotDeployed(
                f"there is no site's stack {self._stack} in {self.connection.account_and_region()}",
                remedy=f"run {self.how_to_deploy}",
            )
        return found
