"""`POST /devices` and `POST /sites`: create a device's enrolment code, or a site's invitation.

A device joins the fleet with its code. A *site*, which is an organisation that trains on its own data, joins with its
invitation. The caller has to be an operator, or a machine user with the scope `fleet`.

`parameters(request)` is called only to refuse any query parameter. `refuse_usage_errors` turns the errors of the code
that is shared with the commands into refusals of the request. `fresh` makes a response 200 that must not be cached.
"""

from collections.abc import Callable
from datetime import datetime

from edgetrain.server.api.actions import acting
from edgetrain.server.api.callers import check_operator
from edgetrain.server.api.fleet.messages import NewDevice, NewSite
from edgetrain.server.api.fleet.usage_errors import refuse_usage_errors
from edgetrain.server.api.http import Request, Response, fresh, parameters, read_body
from edgetrain.server.state.fleet.enrolling import Invitations, check_invitation, enrol, task_for_sites
from edgetrain.storage.base import ObjectStore


def invite_device(invitations: Invitations, now: Callable[[], datetime], request: Request) -> Response:
    """Return a code, as `edgetrain devices enrol` does.

    With a `count` in the body, that many devices may use the code.

    Raises:
        RequestRefused: the caller is not an operator, the name is invalid or taken, or the index of names is
            incomplete.
    """
    check_operator(request, "fleet")
    parameters(request)
    new = read_body(request, NewDevice)
    # Without the index of names, checking that the name is free would read all devices of a large fleet.
    with refuse_usage_errors(), acting(request):
        return fresh(enrol(invitations.devices, invitations.publisher, new.name, invitations.api, now(), new.count))


def invite_site(
    invitations: Invitations, data: ObjectStore, models: ObjectStore, now: Callable[[], datetime], request: Request
) -> Response:
    """Return an invitation, as `edgetrain sites invite` does. It names the tasks' current programs, and builds none.

    Raises:
        RequestRefused: the caller is not an operator, a field is invalid, or the name is taken.
    """
    check_operator(request, "fleet")
    parameters(request)
    site = read_body(request, NewSite)
    with refuse_usage_errors():
        account = check_invitation(invitations.sites, site.name, site.account, site.tasks)
        tasks = {task: task_for_sites(data, models, task) for task in site.tasks}
    with acting(request):
        return fresh(invitations.invite(site.name, account, tasks, now(), site.epsilon))
