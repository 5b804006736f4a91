"""Run all checks of a deployment, report each, and clean up. `Deployment.doctor` calls this.

The order is: the stacks and the release, the web app, the API, one round of training, and the functions that run by the
clock. Everything that the checks create has one random name, `doctor-...`, by which it is deleted afterwards. An error
in one check becomes a finding, and the others still run.

The functions that run by the clock are called *ticks*. The *lease* is a row in the state table that lets only one
examination run at a time, and that names what it creates (`lease.py`). A *finding* has a level, its topic `what`, what
was `found`, and the remedy `do`. Findings are *redacted*: account numbers, credentials and e-mail addresses are
removed. A *machine user* is an app client of Cognito, which gets tokens without a person.
"""

import re
import secrets
import string
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextlib import ExitStack, contextmanager
from datetime import UTC, datetime
from functools import partial
from typing import Final

from edgetrain.cloud.api_client import http_send
from edgetrain.cloud.clouds import poll_interval
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.federation import Federation, connect
from edgetrain.cloud.findings import Finding, fail, find_release, ok, warn
from edgetrain.cloud.outputs import Outputs, read_stacks
from edgetrain.cloud.releases.finding import judge_release
from edgetrain.cloud.releases.reading import read_release
from edgetrain.common.p256 import fingerprint, new_key
from edgetrain.deployment.naming import DEPLOY_ENDPOINTS
from edgetrain.doctor import trial_round
from edgetrain.doctor.alarms import check_alarm_topics
from edgetrain.doctor.calls import Caller
from edgetrain.doctor.checks import ConsoleChecks, DeviceChecks, list_reading_routes, make_image
from edgetrain.doctor.diagnosis import FAILURES, Diagnosis
from edgetrain.doctor.lease import Lease, acquire, keep_renewing, release
from edgetrain.doctor.leftovers import delete_leftovers
from edgetrain.doctor.redaction import redact
from edgetrain.doctor.ticks import check_ticks
from edgetrain.documents.general import DoctorDocument, DoctorFinding
from edgetrain.errors import SignInFailed, SignInUnavailable, UserNotFound
from edgetrain.operating.users import accounts
from edgetrain.operating.users.sign_in import SignIn, connect_sign_in
from edgetrain.operating.users.tokens import ask_for_token
from edgetrain.server.api.devices.enrol_device import ID_DIGITS
from edgetrain.server.api.routes import ROUTES
from edgetrain.server.setup.web_site import API_URL, CONFIG, INDEX
from edgetrain.storage.rows import TableRows
from edgetrain.storage.s3 import S3ObjectStore

#: Requests at a time. A new account runs 10 functions at once.
AT_ONCE: Final = 6
#: No request is retried later than this after the first one.
PATIENCE_SECONDS: Final = 90
#: The commands in remedies that would use the embedded cloud by default.
CLOUD_COMMAND: Final = re.compile(r"edgetrain\s(?:setup|status|logs(?: \w+)?)")
HEALTHY_STACK: Final = ("CREATE_COMPLETE", "UPDATE_COMPLETE", "IMPORT_COMPLETE")


def examine(
    connection: Connection, on_finding: Callable[[DoctorFinding], None] | None, say: Callable[[str], None]
) -> DoctorDocument:
    """Check a deployment, and return the redacted findings.

    `on_finding` gets each at once, and `say` the reasons for long waits.
    """
    findings = []
    # These are kept only for their field `release`, the deployed release of Edgetrain, which a `DoctorFinding` lacks.
    raw_findings = []

    def report(raw: Finding) -> None:
        raw_findings.append(raw)
        do = raw.do if connection.is_local else CLOUD_COMMAND.sub(r"\g<0> --cloud aws", raw.do)
        finding = DoctorFinding(level=raw.level, what=redact(raw.what), found=redact(raw.found), do=redact(do))
        findings.append(finding)
        if on_finding is not None:
            on_finding(finding)

    _Examination(connection, report, say).run()
    healthy = all(finding.level != "fail" for finding in findings)
    return DoctorDocument(
        target="embedded" if connection.is_local else "aws",
        healthy=healthy,
        findings=tuple(findings),
        release=find_release(raw_findings),
    )


class _Examination:
    """One check of a deployment."""

    def __init__(self, connection: Connection, report: Callable[[Finding], None], say: Callable[[str], None]) -> None:
        self._connection = connection
        self._report = report
        self._say = say
        self._diagnosis = Diagnosis(connection)
        self._send = http_send()
        self._name = "doctor-" + "".join(secrets.choice(string.ascii_lowercase) for _ in range(12))
        # The key of the temporary device, and the image that is sent to a detector.
        self._key = new_key()
        self._image = make_image()
        # The checks of the routes that the web app calls. The clean-up takes the keys of stored images from them.
        self._console: ConsoleChecks | None = None
        # It is set when the clean-up begins, which ends the retries of all threads.
        self._ended = threading.Event()
        # The `time.monotonic` after which nothing is retried. `_sign_in` sets it.
        self._deadline = 0.0

    def run(self) -> None:
        """Run the checks. AWS's errors become findings, because their messages name the account."""
        with self._report_errors("deployment"):
            stacks, flat = read_stacks(self._connection)
            outputs = Outputs.parse(flat, self._connection)
            # The command that deploys the stacks, for remedies.
            deploy = self._diagnosis.deploy
            if unwell := [f"{name} is {status}" for name, status in stacks.items() if status not in HEALTHY_STACK]:
                # With an API, the following checks show whether the deployment works nevertheless.
                level = fail if outputs.api_url is None else warn
                self._report(
                    level("stacks", ", ".join(unwell), f"read their events in CloudFormation, then `{deploy}`")
                )
            else:
                self._report(ok("stacks", ", ".join(stacks)))
            with self._report_errors("release"):
                if (deployed := read_release(self._connection, flat)) is not None:
                    self._report(judge_release(deployed))
            if outputs.api_url is None:
                self._report(warn("API", "not deployed, so it was not checked", f"add it with `{deploy}`"))
            self._check_parts(outputs)

    def _check_parts(self, outputs: Outputs) -> None:
        """Check the web app and the API if they are deployed, then a round, the ticks and the alarms."""
        federation = connect(self._connection)
        with self._hold_lease(federation) as pool:
            if outputs.api_url is not None:
                with self._report_errors("web app"):
                    self._report(self._check_web_app(outputs))
                with self._report_errors("sign-in"):
                    self._check_api(pool, self._sign_in(pool, outputs), outputs)
            with self._report_errors(trial_round.TOPIC):
                self._report(trial_round.check_round(federation, self._name))
            with self._report_errors("ticks"):
                for finding in check_ticks(self._connection, datetime.now(UTC)):
                    self._report(finding)
        # No alarm rings in the embedded cloud, and the topics of a user's own stack are not ours.
        if not self._connection.is_local and self._connection.stack is None:
            with self._report_errors("alarms"):
                for finding in check_alarm_topics(self._connection):
                    self._report(finding)

    def _sign_in(self, pool: ThreadPoolExecutor, outputs: Outputs) -> Caller:
        """Return a caller with a new machine user's token.

        It goes through CloudFront, as the web app does, if that is deployed.
        """
        sign_in = connect_sign_in(self._connection)
        self._deadline = time.monotonic() + PATIENCE_SECONDS
        # This runs in the pool so that Ctrl-C cannot interrupt the user's creation (see `_hold_lease`).
        token = pool.submit(self._fetch_token, sign_in).result()
        self._report(ok("sign-in", "a temporary machine user gets a token"))
        url = outputs.require("api_url") if outputs.distribution_id is None else sign_in.web_url + API_URL
        return Caller(url, self._send, self._pause, token)

    def _check_web_app(self, outputs: Outputs) -> Finding:
        setup = "run `edgetrain setup`"
        if S3ObjectStore(self._connection.client("s3"), outputs.require("web_bucket")).find(INDEX) is None:
            return warn("web app", "not published", setup)
        if outputs.distribution_id is None:
            return ok("web app", "published without CloudFront")
        for path in ("/", f"/{CONFIG}"):
            if (status := self._send("GET", outputs.require("web_url") + path, {}, None).status) != 200:
                return fail("web app", f"{path} answers {status}", f"{setup}, and check the distribution in CloudFront")
        return ok("web app", "its page and its settings are served")

    def _fetch_token(self, sign_in: SignIn) -> str:
        created = accounts.add_machine(sign_in, self._name, ["admin"])
        while True:
            try:
                return ask_for_token(sign_in.url, accounts.require_machine(sign_in, created.name))
            except SignInFailed, SignInUnavailable, UserNotFound:  # a new app client or domain may not be known yet
                if not self._pause():
                    raise

    def _check_api(self, pool: ThreadPoolExecutor, caller: Caller, outputs: Outputs) -> None:
        """Call the routes that list items, then those that need one.

        Endpoints may be cold, so they are called early and awaited last.
        """
        console = self._console = ConsoleChecks(caller, self._name, self._image)
        routes = {ROUTES[name].key: name for name in list_reading_routes()}
        # A key is a method and a path, such as `GET /runs`. A path with a `{placeholder}` needs an item from these
        # lists.
        lists = {key: pool.submit(console.read, name) for key, name in routes.items() if "{" not in key}
        wait(lists.values())
        live = console.list_items("ListServedTasks", "tasks")
        tasks = {f"prediction, endpoint of {task}": task for task in outputs.endpoints}
        if outputs.shared_endpoint is not None:
            # Without a live task there, the check's name is used: the container then has to answer that it is unknown.
            shared = (one.task for one in live if one.task not in outputs.endpoints)
            tasks["prediction, shared endpoint"] = next(shared, self._name)
        slow = {what: pool.submit(console.predict, task) for what, task in tasks.items()}
        if detectors := [one.task for one in live if one.kind == "detection" and outputs.has_endpoint(one.task)]:
            slow["detection"] = pool.submit(console.detect, detectors[0])
        self._await(lists | {key: pool.submit(console.read, name) for key, name in routes.items() if key not in lists})
        # The steps enrol a device, let it poll, and revoke it. Each needs the earlier ones to have passed.
        works = True
        for what, step in DeviceChecks(caller, outputs.require("api_url"), self._name, self._key).list_steps().items():
            if works:
                works = self._await({what: pool.submit(step)})
            else:
                self._report(warn(what, "not checked", "fix the failure above"))
        self._await(slow)
        if not tasks:
            self._report(warn("prediction and detection", "not checked: there are no endpoints", DEPLOY_ENDPOINTS))
        elif not detectors:
            remedy = "run `edgetrain setup`, or promote a detector"
            self._report(warn("detection", "not checked: the API lists no live detector", remedy))

    @contextmanager
    def _hold_lease(self, federation: Federation) -> Iterator[ThreadPoolExecutor]:
        """Hold the lease, yield the threads for requests, and clean up afterwards.

        Requests are made in threads because Ctrl-C does not reach those. They can be awaited before the clean-up, so no
        function writes after it.
        """
        rows = TableRows(self._connection.client("dynamodb"), federation.outputs.ledger_table)
        delete = partial(delete_leftovers, self._connection, federation)
        # The API derives a device's id from its key in the same way, so the lease can name it before it enrols.
        device = fingerprint(self._key.public_key()).hex()[:ID_DIGITS]
        lease = Lease(name=self._name, device=device, image_bytes=len(self._image))
        acquire(rows, lease, delete, self._say)
        pool = ThreadPoolExecutor(AT_ONCE)
        with ExitStack() as renewal:
            renewal.enter_context(keep_renewing(rows, lease))
            try:
                yield pool
            except KeyboardInterrupt:
                self._say("cleaning up; if you interrupt that, the next check does it")
                raise
            finally:
                self._ended.set()
                pool.shutdown(cancel_futures=True)
                with self._report_errors(f"clean-up of {self._name}"):
                    delete(lease, () if self._console is None else self._console.images)
                    # The renewal ends first, because it would write the row again. If deleting has failed, the row
                    # stays, and the next check cleans up.
                    renewal.close()
                    release(rows, lease)
                    self._report(ok("clean-up", f"{self._name} remains only in logs and in the record of changes"))

    def _pause(self) -> bool:
        """Wait before a retry, and return whether there may be one."""
        return time.monotonic() < self._deadline and not self._ended.wait(poll_interval(self._connection.is_local))

    def _await(self, checks: Mapping[str, Future[str]]) -> bool:
        """Report these checks in order, and return whether all have passed."""
        for what, check in checks.items():
            with self._report_errors(what):
                self._report(ok(what, check.result()))
        return all(check.exception() is None for check in checks.values())

    @contextmanager
    def _report_errors(self, what: str) -> Iterator[None]:
        """Report an error in the block as a failed check."""
        try:
            yield
        except FAILURES as error:
            self._report(self._diagnosis.explain(what, error))
