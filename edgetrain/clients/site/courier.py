"""The part of a site that talks to the operator: it asks for work, applies the policy, and sends the results.

The courier has the site's identity, but cannot read its data. The worker (`worker.py`) reads the data, but has no
identity. One piece of work, an *attempt*, takes three steps:

1. `Courier.ask` gets a ticket, checks it against the policy and the budgets, and stores an order with its files.
2. `Worker.work` stores an output for that order.
3. `Courier.send` records the output in the audit log, and then sends it.

In an AWS account, the function SiteCourier passes each request of the site's state machine to `Courier.serve`. On a
server, `serving.py` calls the methods directly.

- The *policy* has the rules of the data's owner: the allowed tasks and programs, and the privacy budgets.
- A ticket's `terms` say which work is wanted: training, an evaluation, or a question about the site's tables. Its
  `training` has the program and the weights, also for an evaluation, and is None for such a question.
- An *order* is a ticket's work, with local copies in place of URLs. An *output* has the worker's result, or its
  refusal. `clients/shared/handing_over.py` has their format, and `layout` their keys in the site's `store`.
- An attempt has a random id, but a result is stored under `order.result`, a hash of the work. So repeated work finds
  the stored result, and sends it again at no further cost.
- The `Ledger` writes the audit log, and *charges* work to the budgets. `about` describes the work in a log's record.
- *Peers* are other sites, with which this one shares masks that cancel in the sum of their results (`peers.py`).
- The *declaration* tells the operator what the policy requires of a run, and what is spent of its budget.

Only the code of a `WorkRefused` is sent to the operator. Its message goes into the owner's audit log.
"""

import math
import secrets
import time
from collections.abc import Callable
from contextlib import suppress

from edgetrain import limits
from edgetrain.clients.device.api import DeviceApi
from edgetrain.clients.device.http import Http
from edgetrain.clients.device.transfers import Transfers
from edgetrain.clients.shared import layout, rules
from edgetrain.clients.shared.handing_over import (
    describe_work,
    encode_header,
    hash_program,
    make_model_order,
    make_order,
    open_order,
    open_output,
    open_result,
    parse_spec,
)
from edgetrain.clients.shared.ledger import Ledger
from edgetrain.clients.shared.results import bind_to_policy
from edgetrain.clients.site import membership, peers
from edgetrain.clients.site.declaring import Declaring
from edgetrain.clients.site.downloads import Downloads
from edgetrain.clients.site.trainer_files import copy_files
from edgetrain.clients.site.unrecorded import hand_over_unrecorded
from edgetrain.contracts import (
    Asked,
    AuditedWork,
    AuditRecord,
    ModelOrder,
    SiteAnswer,
    SiteOrder,
    SiteOutput,
    SitePolicy,
    SiteResult,
    SiteStep,
    SiteTicket,
    StoredFile,
    TaskFile,
    TaskSpec,
    UpdateOffer,
)
from edgetrain.contracts.rounds import REFUSAL_CHARACTERS
from edgetrain.errors import ApiRefused, DeviceRefused, SiteInvalid, WorkRefused, WorkUnknown
from edgetrain.federated.headers import ByteSource
from edgetrain.federated.protocol.features import find_reason_to_decline
from edgetrain.migrations.folders.sites import check_site_format
from edgetrain.storage.base import ObjectStore


class Courier:
    """The courier's steps. Each can be repeated, and raises `ApiUnavailable` or `TransientError` if a retry may help.

    It caches what it has read or written, so that a warm Lambda function needs few requests.
    """

    def __init__(
        self,
        store: ObjectStore,
        http: Http,
        clock: Callable[[], float] = time.time,
        say: Callable[[str], None] = lambda _: None,
    ) -> None:
        """`store` is the site's bucket or folder, and `say` gets the messages about transfers."""
        self._transfers = Transfers(http, say, clock)
        self._downloads = Downloads(store, self._transfers, clock)
        self._store = store
        self._http = http
        self._clock = clock
        self._ledger = Ledger(store, clock)
        self._declaring = Declaring(store, self._ledger.log)
        self._has_checked_format = False
        # The signed-in client of the API, by the policy's site name and API URL. It has at most one entry.
        self._apis: dict[tuple[str | None, str | None], DeviceApi] = {}
        # The last attempt with its order, so that `send` need not read it again.
        self._last: tuple[str, SiteOrder] | None = None
        #: The keys of the last program and of its `task.json`, and the parsed `task.json`.
        self._program: tuple[tuple[str, str], TaskSpec] | None = None

    def serve(self, request: SiteStep, until: float = math.inf) -> Asked:
        """Do the step that a request names, and return the reply, which is empty for most steps.

        Besides `ask`, `send` and `fail` for an attempt, there are the steps of the owner's commands: `join` and `leave`
        change the site's membership, `program` fetches a program's description, and `model` the URLs of a version.

        A transfer that is not done at the time `until` raises `TransferUnfinished`.
        """
        policy = request.policy
        self._transfers.until = until
        if request.step == "ask":
            return self.ask(policy, request.run_id)
        # `key` and `renew` are about the key for masks among peers, not about the site's identity.
        if request.step == "key":
            return Asked(key=peers.public_key(self._store))
        if request.step == "renew":
            return Asked(key=peers.renew_key(self._store, policy))
        if request.step == "program":
            task, program = request.program or ("", "")
            return Asked(spec=self._call(policy, lambda api: api.describe_program(task, program)))
        if request.step == "model":
            try:
                return Asked(model=self._call(policy, lambda api: api.fetch_shared_model(request.run_id or "")))
            except ApiRefused as error:
                raise SiteInvalid(str(error)) from error
        if request.step == "send":
            self.send(policy, request.attempt or "")
        elif request.step == "fail":
            self.give_up(policy, request.run_id, request.attempt)
        elif request.step == "join":
            membership.join(self._store, self._http, policy, request.code or "", request.wake)
            self._apis = {}
            self._declare(policy, again=True)
        else:
            membership.leave(self._store, self._http, policy)
        return Asked()

    def ask(self, policy: SitePolicy, run_id: str | None) -> Asked:
        """Get the site's work in one run, or in any if `run_id` is None. Refuse it, or store its order and its files.

        Returns:
            The attempt for the worker. It is missing if there is no work, or if the work was refused.
        """
        self._declare(policy)
        try:
            ticket = self._call(policy, lambda api: api.site_work(run_id))
        except WorkUnknown as unknown:  # this version of Edgetrain cannot read the ticket
            answer = SiteAnswer(run_id=unknown.run_id, ticket=unknown.ticket, result=SiteResult(refusal="version"))
            reason = f"run {unknown.run_id}: {unknown}"[:REFUSAL_CHARACTERS]
            self._ledger.refuse(policy, None, reason, SiteOutput(result=answer.result))
            self._call(policy, lambda api: api.site_answer(answer))
            return Asked()
        if ticket is None:
            return Asked()
        attempt = secrets.token_hex(16)
        deadline = self._clock() + ticket.seconds
        training = ticket.training
        try:
            order = self._admitted(policy, ticket, deadline)
        except WorkRefused as refusal:
            # A program that is not approved is refused, but its `task.json` is stored so that the owner can look at it.
            spec = self._copy(training.spec) if training is not None and refusal.code == "program" else None
            self._refuse(policy, ticket.ticket, describe_work(attempt, ticket.terms, training, spec), refusal)
            return Asked()
        # The order and the weights are stored as one object. Work whose result is already stored (`is_done`) needs no
        # weights, unless `alone` asks the site to also train a model on only its own data, for a comparison.
        if training is None or (order.is_done and ticket.terms.alone is None):
            self._store.put_once(layout.order(attempt), encode_header(order))
        else:
            self._downloads.store(layout.order(attempt), training.weights, encode_header(order))
        self._last = attempt, order
        # The time limit for a worker that runs as a SageMaker job. After the deadline, the job still has to write the
        # owner's notes and to end.
        seconds = int(min(ticket.seconds, limits.MAX_DEVICE_WAIT_SECONDS)) + limits.SITE_JOB_SLACK_SECONDS
        return Asked(attempt=attempt, compares=ticket.terms.alone is not None, seconds=seconds)

    def send(self, policy: SitePolicy, attempt: str) -> None:
        """Record an attempt's result in the audit log, and then send it. Without a result, the work has failed."""
        if self._last is not None and self._last[0] == attempt:
            order = self._last[1]
        else:
            order = open_order(self._store, attempt)
        ticket = order.ticket
        model = order.model
        about = describe_work(attempt, order.terms, model, None if model is None else model.spec)
        # `found` is `(output, update)`, or None if the worker has stored nothing. The order that is returned has the
        # name under which the result was found.
        order, found = open_result(self._store, order, attempt)
        found = found or open_output(self._store, attempt)  # the worker stores a refusal under the attempt
        try:
            # `release` checks whether the owner has paused the work or withdrawn the program's approval. In these three
            # cases that would be too late: the operator would learn that the work has failed or was refused, or the
            # peers' masks would be used up for a result that is not sent.
            if found is None or found[0].result.refusal is not None or order.peers is not None:
                self._ledger.check_allowed(policy, about)
            if found is None:
                raise WorkRefused(
                    "the work has ended without a result: it may need more memory_mb, or an instance_type"
                    if policy.instance_type is None
                    else (
                        "the job has ended without a result: it may need a quota for its instance_type, a larger one, "
                        "or a run with a longer --device-wait (docs/sites.md#long-work-at-a-site)"
                    ),
                    code="failed",
                )
            output, update = found
            if output.result.refusal is not None:
                raise WorkRefused("", code=output.result.refusal)
            # Both calls raise if the result must not leave: its masks have covered another one, or a budget is spent.
            peers.use_masks(self._store, order, output)
            self._ledger.release(policy, order, self._spec_of(model), about, output)
        except WorkRefused as refusal:
            refused = SiteOutput(result=SiteResult(refusal=refusal.code))
            record = AuditRecord(
                event="refused", policy=policy.sha256, about=about, output=refused, reason=str(refusal) or None
            )
            # Work that has had access to the data is charged even though only a refusal leaves.
            output = self._withheld(policy, attempt, order, record, found and found[0]) or refused
            update = b""
        self._answer(policy, ticket, about, output, update)

    def give_up(self, policy: SitePolicy, run_id: str | None, attempt: str | None = None) -> None:
        """Tell the operator that the site's work has failed.

        It is called when `ask` for this run, or `send` for this attempt, has failed and will not be retried.
        """
        order = None if attempt is None else open_order(self._store, attempt)
        if attempt is not None:
            self.settle(policy, attempt)
        ticket = self._call(policy, lambda api: api.site_work(run_id if order is None else order.terms.run_id))
        # By now the run may have further work, which another execution does. So a ticket is only refused if it is the
        # failed attempt's own, or if `ask` has failed and there is no order.
        if ticket is not None and (order is None or (order.ticket, order.terms) == (ticket.ticket, ticket.terms)):
            about = describe_work(attempt or secrets.token_hex(16), ticket.terms, ticket.training, None)
            reason = (
                "the work could not be received or sent: the state machine SiteWork, "
                "or a server's output, has the error"
            )
            self._refuse(policy, ticket.ticket, about, WorkRefused(reason, code="failed"))

    def settle(self, policy: SitePolicy, attempt: str) -> None:
        """Record and charge an attempt that was interrupted before `send` could do so.

        Nothing happens if the attempt or its result is already charged. The operator gets no answer.
        """
        order, found = open_result(self._store, open_order(self._store, attempt), attempt)
        if not self._ledger.has_charged(attempt) and not (found and self._ledger.has_charged(order.result)):
            found = found or open_output(self._store, attempt)
            about = describe_work(attempt, order.terms, order.model, None if order.model is None else order.model.spec)
            reason = "the process has ended during this work"
            record = AuditRecord(event="interrupted", policy=policy.sha256, about=about, reason=reason)
            self._withheld(policy, attempt, order, record, found and found[0])

    def _withheld(
        self, policy: SitePolicy, attempt: str, order: SiteOrder, record: AuditRecord, output: SiteOutput | None
    ) -> SiteOutput | None:
        """Record and charge an attempt whose `output` does not leave, and return what the operator may be told.

        That is the output of the `record`, or a refusal if the budgets have no room. It is None if the record has none.
        Unusable files and too few examples cost no epsilon: nothing was trained, and a repetition gives the same
        answer.
        """
        # A `code` of None means that there is a result. The worker writes the mark `begun` just before a model gets the
        # examples, so a failure after that mark is charged to the privacy budgets, as a result is.
        code = "failed" if output is None else output.result.refusal
        has_begun = code is None or (code == "failed" and self._store.find(layout.begun(attempt)) is not None)
        spec = self._spec_of(order.model) if has_begun else None
        return self._ledger.withhold(policy, order, spec, record, has_begun=has_begun, result=None if code else output)

    def _admitted(self, policy: SitePolicy, ticket: SiteTicket, deadline: float) -> SiteOrder:
        """Check a ticket against the policy and the budgets, and return its order.

        The ticket's files are downloaded, except the round's weights.

        Raises:
            WorkRefused: the site must not or cannot do this work.
        """
        terms = ticket.terms
        training = ticket.training
        if training is not None:
            if (lack := find_reason_to_decline(training.requires)) is not None:
                raise WorkRefused(lack, code="version")
            named = training.client, training.task, training.run_id, training.round
            if named != (policy.name, terms.task, terms.run_id, terms.round):
                raise WorkRefused(
                    "the ticket's two parts are for different work, or it is for another site", code="task"
                )
        program = None if training is None else hash_program(training)
        # The objects below `CONTROL` say which programs the owner has approved, and whether all work is paused.
        rules.check_work(policy, terms, training, program, set(self._store.keys(layout.CONTROL)))
        model = None
        if training is not None:
            rules.check_sizes(policy, [file.size for file in (training.program, training.weights, *training.files)])
            # `ticket.first` has the weights with which the run began, for the training on only the site's own data.
            model = make_model_order(
                training, lambda file: self._copy(file, is_large=file in (training.program, ticket.first)), ticket.first
            )
        # Both of the next steps may rename the result: by the context of the peers' masks, and by the policy. The
        # ledger is asked only afterwards, because it knows results by their final names.
        order = peers.with_seeds(
            self._store, policy, make_order(ticket.ticket, policy.name or "", terms, model, deadline)
        )
        order = bind_to_policy(order, policy)
        peers.check_repeatable(self._store, policy, order)
        spec = self._spec_of(model)
        order = order.model_copy(update={"is_done": self._ledger.admit(policy, order, spec, self._store)})
        if training is None or spec is None or order.model is None:
            return order
        # These are the further files that a trainer, a task's own training code, names. They are downloaded only now
        # that the work is admitted.
        files = copy_files(self._store, spec, training.files, self._downloads.store, self._ledger.log.today())

        def find_spec(work: AuditedWork) -> TaskSpec | None:
            if work.spec is not None and work.spec.sha256 == training.spec.sha256:
                return spec
            return self._call(policy, lambda api: api.describe_program(work.task, work.program or ""))

        unrecorded = hand_over_unrecorded(self._store, self._ledger.log, terms.task, find_spec)
        model = order.model.model_copy(update={"files": files})
        return order.model_copy(update={"model": model, "unrecorded": unrecorded})

    def _spec_of(self, model: ModelOrder | None) -> TaskSpec | None:
        """Return the description of an order's program, or None for work without a model."""
        if model is None:
            return None
        files = model.program.key, model.spec.key
        if self._program is None or self._program[0] != files:
            self._program = files, parse_spec(self._store.get(model.spec.key))
        return self._program[1]

    def _copy(self, file: TaskFile, *, is_large: bool = False) -> StoredFile:
        """Download a file into the site's store. The last program's files, and large ones, are reused if present."""
        key = layout.copied(self._ledger.log.today(), file.sha256)
        is_known = self._program is not None and key in self._program[0]
        if not is_known and not (is_large and self._store.find(key) is not None):
            self._downloads.store(key, file)
        return StoredFile(key=key, sha256=file.sha256, size=file.size)

    def _refuse(self, policy: SitePolicy, ticket: str, about: AuditedWork, refusal: WorkRefused) -> None:
        """Record the refusal of a ticket in the audit log, and send its code to the operator. Nothing is charged."""
        output = SiteOutput(result=SiteResult(refusal=refusal.code))
        self._ledger.refuse(policy, about, str(refusal), output)
        self._answer(policy, ticket, about, output, b"")

    def _answer(
        self, policy: SitePolicy, ticket: str, about: AuditedWork, output: SiteOutput, update: bytes | ByteSource
    ) -> None:
        """Send an output that is in the audit log. If the API refuses it, add a record of that refusal."""
        sent = output.update
        offer = None
        if sent is not None:
            offer = UpdateOffer(
                ticket=ticket,
                num_examples=sent.examples,
                size=sent.size,
                sha256=sent.sha256,
                loss=sent.loss,
                train_metrics=sent.train_metrics,
            )
        answer = SiteAnswer(run_id=about.run_id, ticket=ticket, result=output.result, offer=offer)
        self._declare(policy)  # first, so that the operator knows what is left when the run ends
        try:
            self._call(policy, lambda api: api.site_answer(answer, update))
        except ApiRefused as error:
            brief = about.model_copy(update={"terms": None, "training": None})
            self._ledger.log.append(
                AuditRecord(
                    event="not accepted", policy=policy.sha256, about=brief, reason=str(error)[:REFUSAL_CHARACTERS]
                )
            )

    def _declare(self, policy: SitePolicy, *, again: bool = False) -> None:
        """Send the site's declaration to the operator if it has changed, or in any case with `again`."""
        if not self._has_checked_format:
            check_site_format(self._store, f"the records of site {policy.name}")
            self._has_checked_format = True
        self._declaring.keep_current(
            policy, lambda declaration: self._call(policy, lambda api: api.site_declare(declaration)), again=again
        )

    def _call[Result](self, policy: SitePolicy, call: Callable[[DeviceApi], Result]) -> Result:
        """Make a request to the API as this site.

        If the API rejects the cached key, the key is read again, because the site may have left and rejoined since.
        """
        if (api := self._apis.get((policy.name, policy.api))) is not None:
            with suppress(DeviceRefused):
                return call(api)
        api = membership.api_of(self._store, self._http, policy, self._clock)
        api.transfers = self._transfers
        self._apis = {(policy.name, policy.api): api}
        return call(api)
