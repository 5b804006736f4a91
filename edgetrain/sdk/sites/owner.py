"""`edgetrain.new_site`, `open_site` and `Site`: a data owner's side of a federation.

The owner writes a *policy*, a file that says which data the site has and what may leave it. The site's *home* is where
it runs and keeps its state: a folder on the owner's server (`Server`), or a stack in the owner's AWS account
(`InAccount`). A stack applies the policy with which it was deployed, so the file may differ from the *policy in force*.
The site's *courier* has its keys and talks to the operator, so joining and leaving are requests to the courier.

A *program* is what a run trains with, and is named by its hash. It runs only if the policy names it or the owner has
approved it. A task's *shares* are words in the policy, such as `sums`, that each allow a kind of result to leave. The
site's *declaration* tells the operator which masks, peers and privacy budget a run must have. The home's `store` is the
site's bucket or folder, with its audit log, its approvals and its pause.

`policy_in_force` is a SHA-256. It is None if the site's stack is not deployed, and there is then no `store` either.
Imports inside methods load the code that reads data or runs models, which the other methods do not need.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, Literal

from edgetrain import keys
from edgetrain.arguments.calls import word_for_python
from edgetrain.clients.device.http import UrllibHttp
from edgetrain.clients.shared import layout
from edgetrain.clients.shared.audit import AuditLog
from edgetrain.clients.shared.held_budgets import explain_unconfirmed
from edgetrain.clients.shared.needs import Need, list_measuring_needs, list_needs, list_run_needs
from edgetrain.clients.site import membership
from edgetrain.clients.site.confirming import confirm_spending
from edgetrain.clients.site.plain_words import SUMS, describe_uncovered
from edgetrain.clients.site.policy_file import POLICY_FILE, check_addressee, check_current, read_invitation, read_policy
from edgetrain.cloud.clouds import choose_data_dir
from edgetrain.common.cores import check_cores
from edgetrain.common.reporter import Reporter, choose_reporter
from edgetrain.common.text.option_words import option
from edgetrain.common.text.paths import from_home
from edgetrain.common.whole_files import save_file
from edgetrain.contracts import AuditRecord, Invitation, InvitedTask, SitePolicy, SiteStep, TaskSpec
from edgetrain.contracts.sites.records import ApprovedProgram
from edgetrain.contracts.tunable import describe_tunable
from edgetrain.documents.sites import LogEntry, SiteApprovalsDocument, SiteCheckDocument, SiteLogDocument
from edgetrain.errors import ApiRefused, ApiUnavailable, DeviceRefused, SiteInvalid, TransientError, UsageError
from edgetrain.ids import is_id
from edgetrain.owners.site.approvals import (
    ShownPrograms,
    check_seen,
    collect_last_programs,
    find_last_approval,
    parse_program_hash,
    read_approvals,
)
from edgetrain.owners.site.homes import Home, Server
from edgetrain.owners.site.in_account import InAccount
from edgetrain.owners.site.log import newest_programs, read_log
from edgetrain.owners.site.new_policy import accept_invitation
from edgetrain.owners.site.pinning import add_shares, set_peer

if TYPE_CHECKING:
    from edgetrain.owners.site.shared_model import SharedDownload


@word_for_python(copies_data=False)
class Site:
    """A site as its owner sees it (docs/sites.md). `edgetrain.new_site` and `edgetrain.open_site` return it.

    Attributes:
        file: The policy's file.
        policy: Its settings when the site was opened, or when a method last changed its peers or shares.
    """

    def __init__(self, file: Path, data_dir: Path, stack: str | None, reporter: Reporter) -> None:
        """Read a site's policy. Programs get a site from `edgetrain.new_site` or `edgetrain.open_site`.

        Args:
            file: The policy's file.
            data_dir: The embedded cloud's data directory.
            stack: The name of the site's stack, if it is not `EdgetrainSite`.
            reporter: Shows notes.
        """
        self.file: Path = file
        self.policy: SitePolicy = read_policy(file)
        self._note = reporter.note
        # The policy's folder, at which its relative paths begin.
        self._beside = file.absolute().parent
        self._reporter = reporter
        self._data_dir = data_dir
        self._stack = stack
        self._home = self._find_home()
        self._shown = ShownPrograms(self._beside, self.policy)

    def check(self, *, code: str | Path | Sequence[str | Path] = ()) -> SiteCheckDocument:
        """Read the data as the site would, and return what would leave.

        The program is the one that was last offered or approved. No data are sent.
        Data in S3 are copied to this machine meanwhile.

        If the site is deployed with this policy, its own role reads them, too.

        Args:
            code: Your copy of a trainer that has its own `read`, or several.
                It is run here, if the policy allows its hash.

        Raises:
            SiteInvalid: `code` is not a task's trainer, or is not allowed.
            DataFileInvalid: The data cannot be read, have a key that `data_key` lacks, do not fit a task,
                or are too few for the policy.
        """
        from edgetrain.models.runtime.trainers.thread_limits import libraries_limited_to
        from edgetrain.owners.site.checking import check_task, find_core_limit, read_allowed_code

        newest = {task: self._choose_program_to_check(task) for task in self.policy.tasks}
        programs = {task: offer.program for task, offer in newest.items()}
        specs = {task: offer.spec for task, offer in newest.items()}
        files = [from_home(file) for file in ([code] if isinstance(code, str | Path) else code)]
        # `codes` has the owner's copies of trainers, by task.
        codes = read_allowed_code(self.policy, specs, files)
        store = None if self._home.policy_in_force is None else self._home.store
        with self._home.data() as open_data, libraries_limited_to(self.policy.cores):
            checked = tuple(
                check_task(self.policy, task, specs[task], open_data, self._invitation(task), codes.get(task), store)
                for task in self.policy.tasks
            )
        # The data were read with the owner's rights. This lets the deployed site try it with its own role and network.
        if isinstance(self._home, InAccount) and self._home.policy_in_force == self.policy.sha256:
            self._home.try_reading(self._note)
        self._note_changes()
        self._note_unconfirmed()
        self._remember(programs)
        checked = tuple(one.model_copy(update={"program": programs.get(one.task)}) for one in checked)
        return SiteCheckDocument(site=self.policy.name or "", tasks=checked, cores=find_core_limit(self.policy))

    def deploy(self) -> None:
        """Deploy the site's stack to its account in the embedded cloud. On AWS, `cdk deploy EdgetrainSite` does this.

        Raises:
            SiteInvalid: The site is a server, or on AWS.
        """
        if not isinstance(self._home, InAccount):
            raise SiteInvalid(
                "a site on a server has no stack: run `edgetrain site join`, and then `edgetrain site serve`"
            )
        if not self._home.is_embedded:
            raise SiteInvalid(
                "the site is on AWS: "
                f"run {self._home.how_to_deploy} in the folder with {self.file.name} (docs/sites.md)"
            )
        self._home.deploy(self._note)
        self._declare()

    def join(self) -> None:
        """Register the site with the operator, by the invitation's code. If the call is interrupted, repeat it.

        A site that has joined tells the operator its present tasks, and what a run must bring. A running server then
        follows the changed policy.

        Raises:
            SiteInvalid: The invitation has expired, was used, or is for another site;
                the site's stack has another policy; or the operator cannot wake the site.
            DataFileInvalid: The deployed site cannot read its data.
            NotDeployed: The site's stack is missing.
        """
        if membership.has_joined(self._home.store):
            self._require_deployed()
            self._note(f"Site {self.policy.name} has joined already.")
            if isinstance(self._home, Server):
                self._home.store.put(layout.JOINED_POLICY, self.policy.sha256.encode())
            self._declare()
            self._note_unconfirmed()
            return
        invitation = self._invitation()
        if invitation is None:
            raise SiteInvalid(f"{self.file}: invitation is {self.policy.invitation!r}: expected the operator's file")
        check_current(invitation, datetime.now(UTC))
        check_addressee(invitation, self.policy, self.file)
        if invitation.code is None:
            raise SiteInvalid(
                f"{self.policy.invitation} is for a site that has joined, and this one has not: "
                "ask the operator for a new invitation"
            )
        self._require_deployed()
        if isinstance(self._home, InAccount):
            self._home.try_reading(self._note)
        self._home.tell_courier(SiteStep(step="join", policy=self.policy, code=invitation.code))
        self._note_unconfirmed()

    def serve(
        self, *, once: bool = False, tell: Callable[[LogEntry], None] | None = None, cores: int | None = None
    ) -> None:
        """Run a site on this server: ask the operator for work, and do it.

        Args:
            once: Ask only once, and then return. By default the call does not end.
            tell: Called with each new entry of the audit log.
            cores: The most cores to use. Default: all. The policy may allow fewer.

        Raises:
            UsageError: `cores` is not a whole number from 1.
            SiteInvalid: The site is in an account, has not joined, or runs already.
            DeviceRefused: The operator has removed the site.
        """
        from edgetrain.owners.site.serving import serve

        check_cores(cores)
        if not isinstance(self._home, Server):
            raise SiteInvalid("the site is in an AWS account, where the operator wakes it: nothing has to run")
        serve(
            self._home,
            self.policy,
            self._beside / self.file.name,
            once=once,
            cores=cores,
            tell=tell or (lambda _: None),
            say=self._note,
        )

    def log(self, last: int | None = None) -> SiteLogDocument:
        """Return the entries of the audit log, and the spent budgets.

        The result also has the `comparison` with a model that the site has trained by itself.

        Args:
            last: The number of the newest entries to return. Default: all.

        Raises:
            DataInvalid: A record was changed or deleted.
        """
        document = read_log(self._home.store, self.policy, last)
        self._note_changes()
        self._note_unconfirmed()
        self._remember(collect_last_programs(entry.record for entry in document.entries))
        return document

    def confirm(self, *, example_epsilon: float | None = None, epsilon: float | None = None) -> None:
        """Confirm all the privacy that the site's data have ever spent. The audit log records it.

        After a new stack, a new folder or a restore, private work waits for this. `log` notes the best known figure.

        Args:
            example_epsilon: The total against `max_example_epsilon`.
            epsilon: The total against `max_epsilon`.

        Raises:
            UsageError: The figure for one of the policy's budgets is missing, or is below what the log has.
        """
        # The operator's memory is fetched first, so that the confirmation answers it.
        self._announce()
        confirm_spending(AuditLog(self._home.store), self.policy, example_epsilon, epsilon)
        self._announce()

    def forget_training(self, task: str) -> None:
        """Start afresh: let all examples of a task count as new, so that the site has a whole test set again.

        Figures are then too good for every model that has trained here before, or that continues one.

        Raises:
            SiteInvalid: The policy has no such task.
        """
        from edgetrain.clients.shared.side_record import forget_training

        if task not in self.policy.tasks:
            raise SiteInvalid(f"the task is {task!r}: expected one of {', '.join(self.policy.tasks)}")
        forget_training(self._home.store, task)

    def pause(self) -> None:
        """Refuse all work from now on, also work in progress."""
        # The site is paused while this object exists.
        self._home.store.put(layout.PAUSED, b"")
        self._record("paused")

    def resume(self) -> None:
        """End a pause."""
        # The record comes first, so the pause cannot end without one. The store deletes by versions of a key.
        self._record("resumed")
        self._home.store.delete(list(self._home.store.versions(layout.PAUSED)))

    def approve(
        self,
        program: str | None = None,
        *,
        task: str | None = None,
        share: str | Sequence[str] = (),
        confirm: Callable[[str], bool] | None = None,
    ) -> str:
        """Allow a program, without a deployment, and return its hash. Notes say what else its task needs of the policy.

        Args:
            program: Its hash, from the operator. Default: the program that the site was offered last, if `check` or
                `log` has shown it last; or, if they have shown none, if no other one waits for an approval.
            task: Its task, if the policy has several.
            share: What to add to the task's `shares` in the policy's file, such as `sums`.
            confirm: It gets each further share that the task needs, and returns whether to add it.
                By default none is added.

        Raises:
            SiteInvalid: No program was offered, you may mean another one, or an argument is invalid.
        """
        tasks = self.policy.tasks
        chosen = task or (next(iter(tasks)) if len(tasks) == 1 else None)
        if chosen is None or chosen not in tasks:
            fault = "the policy has several tasks" if task is None else f"the task is {task!r}"
            raise SiteInvalid(f"{fault}: expected one of {', '.join(tasks)} ({option('task')})")
        # The phases are: find the program, show and add what the policy lacks for it, and store the approval.
        if program is None and (last := find_last_approval(self._home.store, chosen)) is not None:
            # The owner may approve again what `check` has shown, to add a share.
            is_meant = last.program == self._shown.find(chosen) == next(self._list_programs(chosen)).program
            program = last.program if is_meant else None
        if program is None:
            # `work` is the audit log's description of the last work that came with a program, and `spec` its
            # `task.json`.
            work, spec = newest_programs(self._home.store).get(chosen, (None, None))
            if work is None or work.program is None:
                raise SiteInvalid(
                    f"no run has offered a program for task {chosen}: "
                    "give its hash (`edgetrain sites program` shows it to the operator)"
                )
            program = work.program
            # This refuses a program that may not be the one that the owner has looked at.
            check_seen(self._home.store, self.policy, chosen, program, self._shown.find(chosen))
            self._note(
                f"Run {work.run_id} has offered this "
                f"program{'' if spec is None else f', with {spec.parameters:,} parameters'}."
            )
            # `tunable` are a trainer's own settings, whose values a run can choose.
            if spec is not None and spec.trainer is not None and spec.trainer.tunable:
                self._note(f"{describe_tunable(spec.trainer.tunable)}.")
        program = parse_program_hash(program)
        self._add_shares(chosen, [share] if isinstance(share, str) else share)
        described = self._describe_program(chosen, program)
        for need in self._find_needs(chosen, program, described):
            self._note(f"{need.sentence}.")
            # Such a need cannot be met by adding a share, so it is only shown.
            if need.share is None:
                continue
            if confirm is not None and confirm(need.share):
                self._add_shares(chosen, [need.share])
            else:
                self._note(
                    f"To agree to that, run `edgetrain site approve {program} --task {chosen} --share {need.share}`."
                )
        record = self._record("approved", f"program {program} for task {chosen}")
        approved = ApprovedProgram(
            program=program, record=record.number, spec=described if isinstance(described, TaskSpec) else None
        )
        # The program is approved while this object exists. Its content is only for `check`.
        self._home.store.put(layout.approval(chosen, program), approved.model_dump_json().encode())
        return program

    def approvals(self) -> SiteApprovalsDocument:
        """Return the programs that may run: those that the policy names, and those that `approve` has added."""
        store = None if self._home.policy_in_force is None else self._home.store
        self._note_changes()
        return SiteApprovalsDocument(site=self.policy.name or "", approvals=read_approvals(store, self.policy))

    def withdraw(self, program: str, *, task: str | None = None) -> None:
        """Take back what `approve` has allowed. That holds at once, also for work in progress.

        Args:
            program: Its hash.
            task: Its task. Default: all for which it is approved.

        Raises:
            SiteInvalid: It is not approved, or the policy itself names it.
        """
        program = parse_program_hash(program)
        store = self._home.store
        approvals = [
            approval
            for approval in self.approvals().approvals
            if approval.program == program and task in (None, approval.task)
        ]
        if not approvals:
            of_task = "" if task is None else f" for task {task!r}"
            raise SiteInvalid(
                f"program {program} is not approved{of_task}: `edgetrain site approvals` lists those that are"
            )
        for approval in (approval for approval in approvals if approval.by == "approve"):
            store.delete(list(store.versions(layout.approval(approval.task, program))))
            # A new kind of event would make the log unreadable for the site's functions until they are deployed again.
            self._record(
                "refused", f"the owner has withdrawn the approval of program {program} for task {approval.task}"
            )
        if named := [approval.task for approval in approvals if approval.by == "policy"]:
            apply = self._home.how_to_deploy if isinstance(self._home, InAccount) else "the site's process again"
            raise SiteInvalid(
                f"{self.file} itself allows program {program}: delete it from programs in [tasks.{named[0]}], "
                f"and run {apply}. "
                "Until then, `edgetrain site pause` stops all work"
            )

    def key(self, *, renew: bool = False) -> str:
        """Return the site's public key, which its partners pin with `peer`. The private key never leaves the site.

        Args:
            renew: Replace the key first. All peers then have to pin the new one, and unfinished runs cannot go on.

        Raises:
            NotDeployed: The site's stack is missing.
        """
        key = self._home.tell_courier(SiteStep(step="renew" if renew else "key", policy=self.policy)).key
        assert key is not None, "these steps return it"  # noqa: S101
        if renew and self.policy.peers:
            self._note(f"No work is possible until {', '.join(self.policy.peers)} have pinned this key.")
            self._announce()
        return key

    def peer(self, name: str, key: str) -> None:
        """Pin a partner's key in the policy's file, in place of its earlier one.

        The site then works only with exactly its peers.

        Args:
            name: The partner's name in the federation.
            key: Its `key`. Get it from its owner, and not through the operator.

        Raises:
            SiteInvalid: The key is invalid, is the site's own, or is another peer's. Nothing was changed.
        """
        # A site whose stack is not deployed has no key with which to compare.
        if self._home.policy_in_force is not None and key.strip() == self.key():
            raise SiteInvalid(f"that is this site's own key: expected that of {name}, from its owner")
        self._set_peer(name, key.strip())

    def unpin(self, name: str) -> None:
        """Remove a peer from the policy's file.

        Args:
            name: The peer's name in the federation.

        Raises:
            SiteInvalid: The policy has no such peer.
        """
        self._set_peer(name, None)

    def model(
        self,
        run_id: str | None = None,
        path: str | Path | None = None,
        *,
        save: str | Path | None = None,
        shared: str | Path | None = None,
        personal: bool | None = None,
    ) -> Path:
        """Save the model of a run that the site has helped to train, by default its weights as `RUN.safetensors`.

        That is the version that the run has published, or the site's own model if the run was personalised.

        Args:
            run_id: The run's id. Default: the last run in which the site has trained.
            path: The file for the weights.
            save: In place of `path`: a folder for the whole model,
                which `edgetrain.predict`, `edgetrain.evaluate` and `edgetrain.export` take.
            shared: For `save` with the site's own network: a folder with the shared model, which is otherwise fetched.
            personal: True for only the site's own model, and False for the shared one in any case.

        Raises:
            SiteInvalid: The site has no such model, or the operator does not release it.
            UsageError: `shared` is not needed, or has another model.
        """
        from edgetrain.exporting.saving import Format, save_model
        from edgetrain.owners.site.own_model import save_site_model
        from edgetrain.owners.site.shared_model import find_last_run

        if save is not None and path is not None:
            raise UsageError(
                f"--out is for only the weights, and {option('save')} for the whole model: expected one of them"
            )
        if shared is not None and (save is None or personal is False):
            raise UsageError(
                f"{option('shared')} is for the site's own whole model: name its folder with {option('save')}"
            )
        store = self._home.store
        run = find_last_run(store) if run_id is None else run_id
        if not is_id(run):
            raise SiteInvalid(f"the run is {run!r}: expected the id of a run in `edgetrain site log`")
        site = self.policy.name or ""
        place = from_home(path or f"{run}.safetensors") if save is None else from_home(save)
        if personal is not False and store.find(key := keys.own_model(site, run)) is not None:
            if save is None:
                save_file(place, store.get(key))
            else:
                base = (lambda: self._fetch_shared(run).open_source()) if shared is None else from_home(shared)
                save_site_model(store, site, run, place, base, self._reporter)
            self._note(f"This is the site's own model of run {run}. It has never left the site.")
            return place
        if personal or shared is not None:
            raise SiteInvalid(
                f"the site has no own model of run {run!r}: expected a run in `edgetrain site log` that has ended, "
                f"with {option('personal')}, ditto, local layers, or another strategy that personalises"
            )
        download = self._fetch_shared(run)
        if save is None:
            save_file(place, download.download_weights())
        else:
            save_model(download.open_source(), place, Format())
        manifest = download.manifest
        self._note(f"This is the shared model of run {run}: version {manifest.version} of task {manifest.task}.")
        return place

    def leave(self) -> None:
        """Tell the operator, and delete the site's key. The audit log stays. Joining again needs a new invitation.

        Raises:
            SiteInvalid: The site has not joined.
        """
        self._home.tell_courier(SiteStep(step="leave", policy=self.policy))

    def _find_home(self) -> Home:
        if self.policy.account is None:
            return Server(self.policy, self._beside)
        return InAccount(self.policy, self._data_dir, self._stack)

    def _fetch_shared(self, run_id: str) -> "SharedDownload":
        """Ask the operator for the version of a run. Raises `SiteInvalid` if it does not release that to this site."""
        from edgetrain.owners.site.shared_model import SharedDownload

        offered = self._home.tell_courier(SiteStep(step="model", policy=self.policy, run_id=run_id)).model
        assert offered is not None, "this step returns it"  # noqa: S101
        return SharedDownload(offered, UrllibHttp(), self._note)

    def _describe_program(self, task: str, program: str) -> TaskSpec | str:
        """Return a program's `task.json`, or else a text that says why there is none."""
        known = (one.spec for one in self._list_programs(task) if one.program == program)
        return next(filter(None, known), None) or self._fetch_spec(task, program)

    def _find_needs(self, task: str, program: str, described: TaskSpec | str) -> list[Need]:
        """Return what the policy lacks for a program to run.

        The program's `task.json` shows that best. If it is not `described`, the terms of the run that has offered the
        program are used.
        """
        rules = self.policy.tasks[task]
        if isinstance(described, TaskSpec):
            return list_needs(self.policy, rules, described)
        work, _ = newest_programs(self._home.store).get(task, (None, None))
        if work is not None and work.program == program and work.work == "train" and work.training is not None:
            return list_run_needs(self.policy, rules, work.training)
        unknown = f"What the program needs of the policy is unknown here ({described})"
        return [
            Need(f"{unknown}: `edgetrain sites program` shows it to the operator"),
            *list_measuring_needs(self.policy, rules, None),
        ]

    def _fetch_spec(self, task: str, program: str) -> TaskSpec | str:
        """Return the operator's description of a program, or why there is none."""
        if self._home.policy_in_force is None or not membership.has_joined(self._home.store):
            return "only a site that has joined can ask for it"
        try:
            asked = self._home.tell_courier(SiteStep(step="program", policy=self.policy, program=(task, program)))
        except (ApiUnavailable, ApiRefused, DeviceRefused, TransientError, SiteInvalid) as error:
            return str(error)
        return asked.spec or f"it is not the operator's current program of task {task}"

    def _add_shares(self, task: str, shares: Sequence[str]) -> None:
        added = [share for share in dict.fromkeys(shares) if share not in self.policy.tasks[task].shares]
        if not added:
            return
        add_shares(self.file, task, added)
        self.policy = read_policy(self.file)
        # A home is made for one policy, so the changed policy needs a new one.
        self._home = self._find_home()
        self._note(f"Added {', '.join(added)} to tasks.{task}.shares in {self.file}.")
        # These two notes warn of what sums can reveal, and of shares that the privacy budget does not cover.
        if "sums" in added:
            self._note(f"{SUMS}.")
        if (uncovered := describe_uncovered(self.policy, added)) is not None:
            self._note(f"{uncovered}.")
        # A device can have a policy too, which is edited through this class. Only such a policy names no API.
        if self.policy.api is None:
            self._note("A device follows that after its next start.")
        self._note_changes()

    def _set_peer(self, name: str, key: str | None) -> None:
        """Write a peer's key into the policy's file, or remove the peer if `key` is None, and tell the operator."""
        set_peer(self.file, name, key)
        self.policy = read_policy(self.file)
        self._home = self._find_home()
        self._announce()

    def _announce(self) -> None:
        """Tell the operator of a changed policy. If that fails, only note it, because the change holds anyway."""
        try:
            self._declare()
        except (ApiUnavailable, ApiRefused, DeviceRefused, TransientError) as error:
            self._note(f"The operator does not know of this change yet ({error}). `edgetrain site join` tells it.")

    def _record(
        self, event: Literal["paused", "resumed", "approved", "refused"], reason: str | None = None
    ) -> AuditRecord:
        """Add an action of the owner to the audit log, and return its record."""
        return AuditLog(self._home.store).append(
            AuditRecord(event=event, policy=self._home.policy_in_force or self.policy.sha256, reason=reason)
        )

    def _declare(self) -> None:
        """Send the site's declaration to the operator, if the site has joined and this policy is in force."""
        if self._home.policy_in_force == self.policy.sha256 and membership.has_joined(self._home.store):
            # Without a code, `join` only repeats the site's declaration.
            self._home.tell_courier(SiteStep(step="join", policy=self.policy))
        self._note_changes()

    def _require_deployed(self) -> None:
        """Raise `SiteInvalid` if the site's stack was deployed with another policy than the file has now."""
        if isinstance(self._home, InAccount) and self._home.policy_in_force != self.policy.sha256:
            raise SiteInvalid(f"the site has another policy than {self.file}: run {self._home.how_to_deploy} first")

    def _invitation(self, task: str | None = None) -> Invitation | None:
        """Return the invitation with which the site has joined, or has taken a `task` later. None: its file is gone."""
        named = (task and self.policy.tasks[task].invitation) or self.policy.invitation
        file = None if named is None else self._beside / from_home(named)
        return read_invitation(file) if file is not None and file.exists() else None

    def _list_programs(self, task: str) -> Iterator[InvitedTask]:
        """Yield a task's programs, newest first: one offered since the last approval, that approval's, the invited one.

        A program lacks its `spec` if the site's copy has expired, or if the site has never had one.
        """
        if self._home.policy_in_force is not None:
            store = self._home.store
            approved = find_last_approval(store, task)
            if (offered := newest_programs(store, 0 if approved is None else approved.record).get(task)) is not None:
                yield InvitedTask(program=offered[0].program, spec=offered[1])
            if approved is not None:
                yield InvitedTask(program=approved.program, spec=approved.spec)
                if (offered := newest_programs(store).get(task)) is not None:
                    yield InvitedTask(program=offered[0].program, spec=offered[1])
        if (invitation := self._invitation(task)) is not None and task in invitation.tasks:
            yield invitation.tasks[task]

    def _choose_program_to_check(self, task: str) -> InvitedTask:
        """Return a task's newest program that is described. Both its fields are None if there is none."""
        programs = list(self._list_programs(task))
        # A hash that is in no invitation, offer or approval was written into the policy by hand.
        named = self.policy.tasks[task].programs[-1:]
        if named and all(one.program != named[0] for one in programs):
            programs.insert(0, InvitedTask(program=named[0]))
        for one in programs:
            if one.spec is not None or one.program is None:
                return one
            described = self._describe_program(task, one.program)
            if isinstance(described, TaskSpec):
                return InvitedTask(program=one.program, spec=described)
            self._note(f"Program {one.program} of task {task} cannot be checked, because {described}.")
        return InvitedTask()

    def _remember(self, shown: Mapping[str, str | None]) -> None:
        """Record which programs the owner was shown, so that `approve` without a hash means one of these."""
        try:
            self._shown.remember({task: shown.get(task) for task in self.policy.tasks})
        except OSError as error:
            self._note(f"The programs that you have seen cannot be noted ({error}): approve only by a hash.")

    def _note_unconfirmed(self) -> None:
        """Tell the owner if private work waits for `confirm`."""
        if self._home.policy_in_force is None or not membership.has_joined(self._home.store):
            return
        if (why := explain_unconfirmed(self.policy, AuditLog(self._home.store).spent())) is not None:
            self._note(f"Warning: {why}.")

    def _note_changes(self) -> None:
        """Tell the owner if the site's stack was deployed with another policy than the file has now."""
        if isinstance(self._home, InAccount) and self._home.policy_in_force not in (None, self.policy.sha256):
            self._note(
                f"{self.file} has changed, and the site still has the earlier policy: run {self._home.how_to_deploy}."
            )


@word_for_python(copies_data=False)
def open_site(
    file: str | Path = POLICY_FILE,
    *,
    data_dir: str | Path | None = None,
    stack: str | None = None,
    progress: bool | Reporter = True,
) -> Site:
    """Return the site with this policy.

    Its account is in the embedded cloud if the operator's API is on this machine, otherwise on AWS.

    Args:
        file: The policy's file.
        data_dir: The embedded cloud's data directory. Default: `.edgetrain` in the project.
        stack: The name of your own stack with `edgetrain.cdk.Site`. Default: `EdgetrainSite`.
        progress: Whether notes are shown on standard error.

    Raises:
        SiteInvalid: The policy is missing or invalid.
    """
    return Site(from_home(file), choose_data_dir(data_dir), stack, choose_reporter(progress))


@word_for_python(copies_data=False)
def new_site(
    invitation: str | Path | Invitation,
    data: str | Path | Mapping[str, str | Path],
    file: str | Path = POLICY_FILE,
    *,
    epsilon: float | Literal[False] | Callable[[float | None], float | None] | None = None,
    test_share: float | None = None,
    data_dir: str | Path | None = None,
    progress: bool | Reporter = True,
) -> Site:
    """Write a policy for an invitation, and return its site. After you have edited the file, call `open_site`.

    If the site has joined already, the invitation's tasks are added to its policy, and `Site.join` accepts them.

    If data in S3 are encrypted with your own KMS keys, the policy names these as `data_key`.

    Args:
        invitation: The operator's file, or the result of `Deployment.sites.invite`,
            which is then saved beside the policy.
        data: `s3://BUCKET/PREFIX/`, or for a site on a server also a folder. For several tasks: that of each task.
        file: The policy's file, which must not exist unless the site has joined.
        epsilon: The privacy budget for each example. False: no budget, so that the operator can reconstruct rows.
            It is required unless the invitation proposes one, or the site has joined.
            A function gets the proposal, and returns the budget or None.
        test_share: The share of the examples that are held out for testing. Default: 0.2. With 0, all rows are fitted.
        data_dir: See `open_site`.
        progress: See `open_site`.

    Raises:
        SiteInvalid: The invitation is invalid or has expired, `data` does not fit it, or `epsilon` is invalid or
            missing. Nothing was written.
    """
    accept_invitation(
        invitation if isinstance(invitation, Invitation) else from_home(invitation),
        data,
        from_home(file),
        datetime.now(UTC),
        choose_data_dir(data_dir),
        choose_reporter(progress).note,
        epsilon,
        test_share,
    )
    return open_site(file, data_dir=data_dir, progress=progress)
