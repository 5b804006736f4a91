"""Finish a new deployment from this machine, for `Deployment.setup`.

The steps themselves are in `edgetrain.server.setup`. None of them replaces anything of the user's.

`edgetrain setup` and `edgetrain up` both end in `set_up`. A `Federation` has the clients for the deployment's buckets,
state table and state machine, and its stacks' outputs. There are two pretrained detectors: the *small* one, and DETR as
task `coco`. The *sample* is the data of the task `digits`. The *sign-in* is the Cognito user pool, and a *machine user*
is a script's account in it.
"""

from edgetrain.cloud.connection import Connection
from edgetrain.cloud.federation import Federation, connect
from edgetrain.cloud.outputs import list_later_commands, read_stacks
from edgetrain.cloud.releases.upgrades import finish_upgrade
from edgetrain.contracts import RunInput
from edgetrain.contracts.sample_inputs import SAMPLE_TASK, sample_input
from edgetrain.contracts.scopes import OPERATORS
from edgetrain.documents.general import SetupDocument
from edgetrain.errors import UserExists
from edgetrain.importing.imports import model_in_use
from edgetrain.operating.setup.first_detectors import serve_coco, serve_small_detector
from edgetrain.operating.setup.pretrained import register_first_detector
from edgetrain.operating.setup.sample import build_sample
from edgetrain.operating.setup.web_site import set_up_site
from edgetrain.operating.users import accounts as users
from edgetrain.operating.users.sign_in import SignIn, connect_sign_in
from edgetrain.server.setup.invitation import OperatorInvitation
from edgetrain.server.setup.sample import Sample, add_sample
from edgetrain.server.setup.web_site import Say
from edgetrain.server.state.current_task import find_index
from edgetrain.server.state.fleet.sites import region_of
from edgetrain.tasks.builtin import objects
from edgetrain.tasks.registry import get_task


def set_up(connection: Connection, say: Say, operator: str | None = None, *, coco: bool = True) -> SetupDocument:
    """Serve the pretrained detectors, import the sample data, publish the web app, and invite the operator.

    A step whose stack is not deployed is left out, and each step can be repeated. The operator is checked first and
    invited last, so that no other failure loses the password.

    Args:
        connection: The deployment.
        say: Gets the progress.
        operator: The name of the person to invite. For an e-mail address, the password is sent by mail.
        coco: Whether DETR is downloaded and served as task `coco`. If that fails, the result has the reason.

    Raises:
        NotDeployed: there is no federation, or an operator is given and there is no sign-in.
        UsageError: the operator's name or address is invalid, or the name belongs to a machine user.
        PackageMissing, NodeMissing, BuildFailed: the detector or the web app cannot be prepared on this machine.
        PromotionFailed, TransientError: the shared endpoint cannot serve the small detector.
    """
    federation = connect(connection)
    outputs = federation.outputs
    invitation = None
    password = None
    if operator is not None:
        sign_in = connect_sign_in(connection)
        # Both branches only check the operator. The invitation is sent at the end.
        if "@" in operator:
            invitation = OperatorInvitation(sign_in.idp, sign_in.pool_id, operator, sign_in.web_url)
        else:
            users.check_person(sign_in, operator)
    finish_upgrade(connection, say)
    # Registering publishes the small detector as a version. `serve_small_detector` below makes it live.
    registered = outputs.has_endpoint(objects.TASK) and register_first_detector(federation, say)
    imported = import_sample(federation, say)
    if outputs.web_url is not None:
        set_up_site(connection, say)
    serve_small_detector(connection, federation, say)
    outcome = serve_coco(connection, federation, say, is_wanted=coco)
    if outcome.state == "failed":
        say(outcome.describe())
    # The first result of `read_stacks` has the names of the deployed stacks. `not_deployed` maps each missing feature
    # to the command that adds it.
    not_deployed = list_later_commands(read_stacks(connection)[0])
    has_sample = find_index(federation.data, SAMPLE_TASK) is not None
    if invitation is not None:
        invitation.send()
    elif operator is not None:
        password = invite_operator(sign_in, operator)
    return SetupDocument(
        web_url=outputs.web_url,
        state_machine_arn=outputs.state_machine_arn,
        console_url=None if connection.is_local else console_url(outputs.state_machine_arn),
        run_input=sample_input(RunInput) if has_sample else None,
        registered_detector=registered,
        imported_digits=imported,
        not_deployed=not_deployed,
        coco=outcome.state,
        coco_failure=outcome.failure,
        operator=operator,
        password=password,
        mailed_password=invitation is not None and invitation.is_mailed,
    )


def import_sample(federation: Federation, say: Say) -> bool:
    """Import the sample task's data, unless the task has data, versions or a program of the user's.

    Returns whether it did.
    """

    # `add_sample` calls this only if it needs the sample.
    def load() -> Sample:
        return build_sample(model_in_use(federation, get_task(SAMPLE_TASK)), say)

    return add_sample(federation.data, federation.models, load, say)


def invite_operator(sign_in: SignIn, name: str) -> str | None:
    """Give a person the operator role. Returns the password of a new account, or None if the account existed."""
    try:
        return users.invite(sign_in, name, groups=[OPERATORS]).password
    except UserExists:
        users.change_group(sign_in, name, OPERATORS)
        return None


def console_url(state_machine_arn: str) -> str:
    """Return the URL of a state machine's page in the AWS console."""
    region = region_of(state_machine_arn)
    return (
        f"https://{region}.console.aws.amazon.com/states/home?region={region}#/statemachines/view/{state_machine_arn}"
    )
