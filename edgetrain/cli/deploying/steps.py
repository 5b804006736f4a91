"""The steps of `edgetrain deploy`, in the order in which it runs them.

Each prints the command with which a user would do the same, and raises `DeploymentFailed` with a message that says what
has been changed so far. Nothing changes in the account before `bootstrap`.

`edgetrain/cli/commands/deploy.py` makes the `Plan`, which has the stacks and their settings, and then calls the methods
of `Steps`. *Settings* are the CDK's context values (`-c`). The *doctor* is the set of checks behind `edgetrain doctor`.
Each check gives a `Finding` with a topic (`what`) and a `level`: `ok`, `warn` or `fail`. `connection.is_local` means
that the deployment goes to the embedded cloud, and not to AWS.
"""

import shlex
import subprocess
import sys
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

from edgetrain.cli import console
from edgetrain.cli.commands.doctor import show_finding
from edgetrain.cli.deploying.plan import Plan
from edgetrain.cli.deploying.typed_command import list_context_options
from edgetrain.cli.doctor import account, machine
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.federation import connect
from edgetrain.cloud.findings import Finding, fail
from edgetrain.cloud.outputs import read_outputs
from edgetrain.common.application.node import node_environment
from edgetrain.common.application.npm import npm_package
from edgetrain.contracts import RunInput
from edgetrain.contracts.sample_inputs import SAMPLE_TASK, sample_input
from edgetrain.deployment.naming import DEPLOYING_VARIABLE, prefix_of
from edgetrain.deployment.targets import TARGET_VARIABLE
from edgetrain.doctor.examination import examine
from edgetrain.documents.general import DoctorFinding
from edgetrain.errors import DeploymentFailed
from edgetrain.operating.setup.first_detectors import serve_coco
from edgetrain.server.state.current_task import find_index
from edgetrain.storage.executions import StepFunctionsExecutions

#: The application is synthesised once, into this folder. `cdk bootstrap` and `cdk deploy` would each repeat that.
ASSEMBLY: Final = "cdk.out"
#: The stack outputs with the ARNs of the state machines for runs and central trainings. A deployment is refused while
#: one of them has an execution, because it would replace that execution's functions.
MACHINES: Final = ("StateMachineArn", "CentralTrainingArn")


@dataclass(frozen=True)
class Steps:
    """The steps that deploy the CDK application in `folder` to the cloud of `connection`.

    `cloud_options` are the words, such as `--cloud aws`, with which other `edgetrain` commands reach the same cloud.
    """

    connection: Connection
    cloud_options: Sequence[str]
    folder: Path
    plan: Plan

    def check_requirements(self) -> bool:
        """Run the doctor for this plan, and return whether the account has to be bootstrapped.

        Raise `DeploymentFailed` if a check fails. The account is checked only if this machine has passed.
        """
        _announce("edgetrain", "doctor", "--target", "aws")
        needs_bootstrap = False
        for check in (self._check_machine, self._check_account):
            failed = []
            for finding in check():
                # Only an account without any bootstrap fails with this topic. That is no obstacle: the step `bootstrap`
                # follows.
                if (finding.what, finding.level) == ("bootstrap", "fail"):
                    needs_bootstrap = True
                    continue
                # This finding is about the deployed release. The command has already shown any upgrade in its plan.
                if finding.release is not None:
                    continue
                _show_problem(finding)
                if finding.level == "fail":
                    failed.append(finding.what)
            if failed:
                raise DeploymentFailed(
                    f"nothing was created or changed, because of the failed checks above: {', '.join(failed)}"
                )
        console.result("This machine and the account are ready.")
        return needs_bootstrap

    def _check_machine(self) -> Iterator[Finding]:
        """Yield the findings about this machine. If the plan needs Docker and lacks it, yield only that failure."""
        if self.plan.needs_docker and not self.connection.is_local and (docker := machine.docker()).level != "ok":
            yield replace(docker, level="fail")
            return
        # Called to install the CDK's command line if it is missing, before its version is checked.
        npm_package("aws-cdk")
        yield from machine.of_every_target()
        if not self.connection.is_local:
            yield machine.bytecode()

    def _check_account(self) -> Iterator[Finding]:
        """Yield the findings about the account: what the plan needs there, and executions in progress."""
        wanted = self.plan.list_needs()
        if self.connection.is_local:
            console.note("SageMaker's quotas are not checked, because the embedded cloud has none.")
            wanted = replace(
                wanted,
                are_own_serverless=False,
                is_shared_serverless=False,
                endpoint_instances=(),
                training_instance=None,
            )
        yield from account.of_the_account(self.connection, wanted)
        # In addition to the doctor's checks: no run or training may be in progress while its functions are replaced.
        outputs = read_outputs(self.connection)
        client = self.connection.client("stepfunctions")
        # An output is missing if its stack is not deployed yet.
        for arn in filter(None, map(outputs.get, MACHINES)):
            if running := StepFunctionsExecutions(client, arn).list_running():
                names = ", ".join(execution.arn.rpartition(":")[2] for execution in running)
                stop = shlex.join(["edgetrain", "runs", "stop", "RUN", *self.cloud_options])
                yield fail(
                    "executions",
                    f"in progress: {names}",
                    f"wait for their end; or stop a run with `{stop}`, and resume it later",
                )

    def synthesise(self, variables: Mapping[str, str]) -> None:
        """Write the templates with these environment variables, which also checks the settings.

        Raise `DeploymentFailed` if that fails.
        """
        context = list_context_options(self.plan.settings)
        program = shlex.join([sys.executable, "app.py"])
        if self.folder != Path.cwd():
            _announce("cd", str(self.folder))
        if not self._run_cdk("synth", "--quiet", "--app", program, "--output", ASSEMBLY, *context, **variables):
            raise DeploymentFailed(
                "nothing was created or changed, because the synthesis has failed: see its message above"
            )

    def bootstrap(self) -> None:
        """Create the bucket and the roles with which the CDK deploys. Raise `DeploymentFailed` if that fails."""
        place = f"aws://{self.connection.account}/{self.connection.resolve().region}"
        if not self._run_cdk("bootstrap", place, "--app", ASSEMBLY):
            raise DeploymentFailed(
                "`cdk bootstrap` has failed: see its message above; it needs an administrator's credentials"
            )

    def deploy(self) -> None:
        """Create or update the stacks.

        Raise `DeploymentFailed` if that fails, after showing CloudFormation's cause and its remedy.
        """
        stacks = [prefix_of() + stack for stack in self.plan.stacks]
        # The CDK does not ask about changes to IAM, because the user has already confirmed the plan.
        if self._run_cdk("deploy", *stacks, "--app", ASSEMBLY, "--require-approval", "never"):
            return
        for finding in account.run_check("stacks", self.connection, account.check_stacks):
            if finding.level != "ok":
                show_finding(replace(finding, level="fail"))
        raise DeploymentFailed(
            "`cdk deploy` has failed: see above. The finished stacks stay, and the next `edgetrain deploy` continues"
        )

    def set_up(self, options: Sequence[str]) -> None:
        """Run `edgetrain setup` with these options. Raise `DeploymentFailed` if it fails."""
        words = ["edgetrain", "setup", *options, *self.cloud_options]
        _announce(*words)
        if subprocess.run([sys.executable, "-m", *words], check=False).returncode:
            raise DeploymentFailed(
                f"the stacks are deployed, but not set up: see above, and repeat `{shlex.join(words)}`"
            )

    def check_result(self) -> None:
        """Run the checks of `edgetrain doctor --deployed`. Raise `DeploymentFailed` if they fail.

        Only problems are shown, so that the password that `edgetrain setup` has just printed stays on the screen.
        """
        _announce("edgetrain", "doctor", "--deployed", *self.cloud_options)
        document = examine(self.connection, _show_problem, console.note)
        if not document.healthy:
            raise DeploymentFailed("the application is deployed and set up, but the checks above have failed")
        passed = sum(finding.level == "ok" for finding in document.findings)
        console.result(f"The deployment works: {passed} of {len(document.findings)} checks are ok.")

    def conclude(self, *, wants_coco: bool) -> None:
        """Print the page's address and the command for a round. Raise `DeploymentFailed` if a wanted part is missing.

        Only the detector coco can be missing here. If any other part fails, `edgetrain setup` has failed already.
        """
        federation = connect(self.connection)
        console.result(f"\n{'Web app:':<15}{federation.outputs.require('web_url')}/")
        if find_index(federation.data, SAMPLE_TASK) is not None:
            options = [word for name, value in sample_input(RunInput).items() for word in (f"--{name}", str(value))]
            console.result(f"{'First run:':<15}{shlex.join(['edgetrain', 'federate', *options, *self.cloud_options])}")
        # This only looks, and downloads nothing.
        coco = serve_coco(self.connection, federation, console.note, is_wanted=False)
        if wants_coco and coco.state in ("skipped", "failed"):
            remedy = shlex.join(["edgetrain", "setup", "--coco", *self.cloud_options])
            raise DeploymentFailed(
                f"all else works, but the detector coco is missing: see above, and run `{remedy}`; "
                "or deploy with -c coco=no"
            )

    def _run_cdk(self, *words: str, **variables: str) -> bool:
        """Run the CDK's command line in the confirmed account and region, and return whether it has succeeded.

        `words` are its arguments, and `variables` are added to its environment.
        """
        _announce(*(f"{name}={value}" for name, value in variables.items()), "npx", "cdk", *words)
        command = [str(npm_package("aws-cdk") / "bin" / "cdk"), *words]
        environment = self._make_environment() | variables
        return subprocess.run(command, cwd=self.folder, env=environment, check=False).returncode == 0

    def _make_environment(self) -> dict[str, str]:
        """Return the variables that lead the CDK's command line and the application to the cloud of the connection."""
        resolved = self.connection.resolve()
        # `DEPLOYING_VARIABLE` tells the synthesis that it gets all settings from the plan.
        environment = node_environment() | resolved.environment() | {DEPLOYING_VARIABLE: "yes"}
        if self.connection.is_local:
            environment.setdefault(TARGET_VARIABLE, "host")
        elif resolved.endpoint is None:
            environment[TARGET_VARIABLE] = "aws"  # the shell may still have the value of `edgetrain env`
        return environment


def _announce(*words: str) -> None:
    """Print a command as a user would type it in a shell."""
    console.result(f"\n$ {shlex.join(words)}")


def _show_problem(finding: Finding | DoctorFinding) -> None:
    if finding.level != "ok":
        show_finding(finding)
