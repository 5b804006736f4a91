"""The doctor's checks of the API: the routes that the console reads, predictions, and the life of a device.

Each check returns a phrase about what it has found, or raises one of `diagnosis.FAILURES`. `examination.py` runs them.

The *console* is the operators' web app. A `Caller` (`calls.py`) calls a route by its name in `ROUTES`, and raises
`CallFailed` for any error that is not listed in `expected`. A route's `key` is its method and path, such as
`GET /models/{task}`. `name` is the random name of one examination. Whatever the checks create has that name, so that it
can be deleted afterwards.
"""

import base64
import hashlib
import io
import math
from collections import defaultdict
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Final

from PIL import Image

from edgetrain import keys
from edgetrain.common.p256 import PrivateKey, public_pem
from edgetrain.contracts.sample_inputs import SAMPLE_TASK
from edgetrain.doctor.calls import Answer, Caller, CallFailed
from edgetrain.federated.fleet.codes import secret_of
from edgetrain.federated.fleet.tokens import new_token
from edgetrain.models.inference.sample_requests import make_sample
from edgetrain.server.api.refusals import NOT_FOUND, status_of
from edgetrain.server.api.routes import ROUTES
from edgetrain.server.api.routes.base import CHANGES_NOTHING, ApiRoute

#: Routes that change nothing, but need more than a path. `predict` and `detect` check the first two. `GetNextTask` is a
#: browser's request for work. It has the same Lambda function as a device's request, which `DeviceChecks` makes.
CHECKED_SEPARATELY: Final = ("MakePredictions", "DetectObjects", "GetNextTask")
# Route -> the body or the query of its request, for the reading routes that need one. No round has this ticket.
BODIES: Final = {"PlanRun": {"task": SAMPLE_TASK, "rounds": 1}}
QUERIES: Final = {"GetOutcome": {"ticket": "0" * 43}}


def list_reading_routes(routes: Mapping[str, ApiRoute] = ROUTES) -> list[str]:
    """Return the names of the routes with which people read or compute something. `ConsoleChecks.read` calls each.

    These are the GET routes, and the others whose declaration says that they change nothing.
    """
    return [
        name
        for name, route in routes.items()
        if (route.key.startswith("GET ") or route.records == CHANGES_NOTHING)
        and not route.for_devices
        and name not in CHECKED_SEPARATELY
    ]


def make_image() -> bytes:
    """Return a PNG file with a grey gradient."""
    file = io.BytesIO()
    Image.radial_gradient("L").convert("RGB").save(file, "PNG")
    return file.getvalue()


@dataclass
class ConsoleChecks:
    """Calls the routes that the console uses. `image` is a PNG file for the models that take images.

    No task, run or other item is called `name`, so it also serves as the id of an item that does not exist.
    """

    caller: Caller
    name: str
    image: bytes
    #: The bodies that routes have returned so far, from which later checks take a run and a model.
    bodies: dict[str, Any] = field(default_factory=dict)
    #: The keys of the images that the API has stored; None if it may have stored one without naming it.
    images: list[str] | None = field(default_factory=list)

    def list_items(self, route: str, items: str) -> tuple[Any, ...]:
        """Return the field `items` of the body that a route has returned earlier, or () if it has not succeeded."""
        return getattr(self.bodies[route], items) if route in self.bodies else ()

    def read(self, name: str) -> str:
        """Call the reading route with this name. Its path names a real run or model, if an earlier call has listed one.

        Otherwise it names an item that does not exist, and the route passes the check by answering 404.
        """
        route = ROUTES[name]
        # A placeholder for which no real item was listed gets the check's name, which no item has.
        path = defaultdict[str, object](lambda: self.name, version=1)
        if runs := self.list_items("ListRuns", "runs"):
            path["run"] = runs[0].run_id
        if live := self.list_items("ListServedTasks", "tasks"):
            path.update(task=live[0].task, version=live[0].version)
        elif (models := self.list_items("ListModels", "models")) and route.key.startswith("GET /models/"):
            path.update(task=models[0].task, version=models[0].newest)
        expected = ["file_not_found"] if name == "GetLabels" else []  # not every model has labels
        # The path names an item that does not exist, so the right answer is one of the route's errors for that.
        if self.name in route.key.format_map(path):
            expected = [code for code in route.errors if status_of(code) == NOT_FOUND]
        answer = self.caller.call(name, path, query=QUERIES.get(name), body=BODIES.get(name), expected=expected)
        if answer.reply.status == NOT_FOUND:
            return "answers that an unknown item does not exist"
        self.bodies[name] = answer.body
        return self._download(answer) if name == "DownloadModel" else "answers"

    def _download(self, answer: Answer) -> str:
        """Download one of the files that `DownloadModel` has listed, and compare its checksum."""
        # The smallest file is enough to show that a download's URL works.
        file = min(answer.body.files, key=lambda file: file.size)
        reply = self.caller.send("GET", file.url, {}, None)
        if reply.status != 200:
            raise CallFailed(answer, f"S3 refuses the URL of {file.name}: {reply.body.decode(errors='replace')}")
        if hashlib.sha256(reply.body).hexdigest() != file.sha256:
            raise CallFailed(answer, f"{file.name} does not match its manifest")
        return f"answers, and {file.name} arrives intact"

    def predict(self, task: str) -> str:
        """Ask for a prediction of a made-up input. Without a live version, the endpoint's container has to say so."""
        # `served` describes the input that the live version takes. It is None if the task has no live version.
        served = self.caller.call("GetServedTask", {"task": task}, expected=["task_not_found"]).body
        if served is None or served.takes == "pictures":
            instance = {"data": base64.b64encode(self.image).decode()}
        else:
            instance = make_sample(served, max_numbers=math.inf)
        expected = ["task_not_found"] if served is None else []
        self.caller.call(
            # `count=no` keeps the made-up input out of the monitoring for drift.
            "MakePredictions",
            query={"task": task, "count": "no"},
            body={"instances": [instance]},
            expected=expected,
        )
        return (
            "answers, and has no live version yet" if served is None else f"{task}, version {served.version}, answers"
        )

    def detect(self, task: str) -> str:
        """Send the image to a live detector."""
        # The API may store the image. Its key is known only after a single attempt with a reply. Otherwise `images`
        # stays None, and the clean-up searches for it.
        self.images = None
        body = {"name": self.name, "file": base64.b64encode(self.image).decode()}
        answer = self.caller.call("DetectObjects", query={"task": task, "count": "no"}, body=body)
        if answer.attempts == 1:
            stored = answer.reply.headers.get("x-picture-id")
            self.images = [keys.incoming_image(stored, "png")] if stored else []
        return f"{task} answers"


class DeviceChecks:
    """Checks the life of a device: it enrols, polls, and is revoked.

    It polls for a task that does not exist, so that it takes no seat in a round and no part in a roll-out.
    """

    def __init__(self, operator: Caller, api_url: str, name: str, key: PrivateKey) -> None:
        """Prepare a device with this `name` and private `key`.

        `operator` has an operator's token, with which it invites and revokes the device. The device itself calls
        `api_url`.
        """
        self._operator = operator
        self._anonymous = replace(operator, url=api_url, token=None)
        self._name = name
        self._key = key

    def list_steps(self) -> dict[str, Callable[[], str]]:
        """Return the checks in their order. Each needs those before it."""
        return {"device, enrolment": self._enrol, "device, polls": self._poll, "device, removal": self._revoke}

    def _enrol(self) -> str:
        code = self._operator.call("InviteDevice", body={"name": self._name}).body.code
        # Only the code's secret part is sent. With the other part, a real device checks the deployment's signing key.
        request = {"code": secret_of(code), "public_key": public_pem(self._key.public_key())}
        self._enrolment = self._anonymous.call("EnrolDevice", body=request)
        return "it gets a code and enrols"

    def _poll(self) -> str:
        device = self._sign_in()
        device.call("GetDeviceModel", {"task": self._name}, expected=["not_rolled_out"])
        device.call("GetNextTaskByDevice", query={"task": self._name, "examples": 1})
        return "it asks for a model and for work"

    def _revoke(self) -> str:
        self._operator.call("RevokeDevice", {"device": self._enrolment.body.device}, body={"confirm": self._name})
        # `not_rolled_out` is let through only to report it clearly: it means that the token was accepted.
        answer = self._sign_in().call("GetDeviceModel", {"task": self._name}, expected=[403, "not_rolled_out"])
        if answer.reply.status != 403:
            raise CallFailed(answer, "the API still accepts the revoked device")
        return "it is revoked, and then refused"

    def _sign_in(self) -> Caller:
        """Return a caller with a new token of the device.

        API Gateway caches its decision for each token, so an old one might still be accepted after the revocation.
        """
        enrolled = self._enrolment.body
        # The token is dated by the API's clock, because this machine's may be wrong.
        token = new_token(self._key, enrolled.device, enrolled.audience, self._enrolment.sent_at, "read")
        return replace(self._anonymous, token=token)
