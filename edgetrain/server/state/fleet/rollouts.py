"""Roll model versions out to some or all devices, and back.

The publisher signs an order (`RolloutOrder`) for each roll-out and each rollback.
The percentage of devices is stored in the state table without a signature, so halting a roll-out needs none.

The *publisher* is the deployment's signing key in KMS. An order names a `version` for the selected devices, and a
`previous` one for the others. A *halted* roll-out returns all devices to the previous one. *Stages* raise the
percentage step by step, by a `StagePlan`. A roll-out is *settled* once it has reached all devices and passed its
stages. An order is *renewed* by signing it again with a higher `sequence`. Devices are still selected by the
`first_order`.

A *manifest* lists a version's files with their checksums. A version from a *trainer*, which is a task's own training
code, runs as an ONNX file. That may have been *attached* after publication, so that the stored manifest does not list
it.
"""

import base64
from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime

from edgetrain import keys
from edgetrain.common.p256 import is_signed
from edgetrain.contracts import DetectorSpec, FileEntry, Manifest, Rollout, RolloutOrder, Signed, TaskSpec
from edgetrain.contracts.devices import RolloutDocument, Selection, StagePlan, Stages
from edgetrain.contracts.seen import SeenRollout
from edgetrain.contracts.verdicts import Comparison
from edgetrain.errors import DataInvalid, ObjectNotFound, RolloutChanged, UsageError
from edgetrain.federated.fleet.rollouts import set_percent
from edgetrain.federated.fleet.selection import Candidates, get_selection
from edgetrain.federated.privacy.audience import describe_device_audience
from edgetrain.federated.privacy.site_names import anonymize_manifest, choose_signature_file
from edgetrain.federated.protocol.features import list_program_features
from edgetrain.models.evaluation.comparison import warn_about
from edgetrain.models.evaluation.onnx_checks import read_onnx_caveats
from edgetrain.models.inference.interfaces import read_served_spec
from edgetrain.models.inference.versions import add_attached_files, add_attached_onnx, check_usable, list_needed_files
from edgetrain.server.state.change_entries import note
from edgetrain.server.state.comparisons import read_comparison
from edgetrain.server.state.deleted_versions import refuse_deleted_version
from edgetrain.server.state.fleet.devices import DeviceStore
from edgetrain.server.state.fleet.publisher import Publisher
from edgetrain.server.state.lapses import apply_lapse
from edgetrain.server.state.rejection_pauses import store_pauses
from edgetrain.server.state.rejections import announce_pause, warn_if_still_served
from edgetrain.server.state.seen import apply_once, check_rollout
from edgetrain.server.state.version_interfaces import find_change
from edgetrain.storage.base import ObjectStore, find_record, read_record, read_verified


@dataclass(frozen=True)
class Rollouts:
    """The roll-outs of one deployment.

    `devices` has the state table's rows of devices and roll-outs, and `models` is ModelsBucket.
    """

    devices: DeviceStore
    models: ObjectStore
    publisher: Publisher
    now: Callable[[], datetime]

    def find_replaced(self, manifest: Manifest) -> Manifest | None:
        """Return the version that devices run in place of this one, if there is one."""
        version = _find_fallback(self.devices.rollout(manifest.task), manifest.version)
        key = None if version is None else keys.model_file(manifest.task, version, keys.MANIFEST_FILE)
        return None if key is None else find_record(self.models, key, Manifest)

    def find_on_trial(self, manifest: Manifest) -> Manifest | None:
        """Return the version of an unfinished roll-out that one of this version would cut short, or None.

        Only some of the devices run that version. `find_replaced` returns the one that the others run.
        """
        current = self.devices.rollout(manifest.task)
        if current is None or current.state != "ROLLING" or current.is_settled:
            return None
        if manifest.version in (current.ordered.version, current.ordered.previous):
            return None
        return find_record(
            self.models, keys.model_file(manifest.task, current.ordered.version, keys.MANIFEST_FILE), Manifest
        )

    def has_begun(self, manifest: Manifest, plan: StagePlan | None) -> bool:
        """Return whether a version is already rolled out by this plan, so that repeating it replaces nothing."""
        current = self.devices.rollout(manifest.task)
        if current is None or current.stages is None or current.state != "ROLLING" or plan is None:
            return False
        return current.ordered.version == manifest.version and current.stages.plan.has_stages_of(plan)

    def compare_published(self, manifest: Manifest, plan: StagePlan | None) -> Comparison | None:
        """Return how a version's published metrics compare with those of the version that it would replace, if any."""
        replaced = None if self.has_begun(manifest, plan) else self.find_replaced(manifest)
        return None if replaced is None else read_comparison(self.models.get, manifest, replaced)

    def roll_out(
        self,
        manifest: Manifest,
        percent: int,
        comparison: Comparison | None = None,
        *,
        plan: StagePlan | None = None,
        seen: SeenRollout | None = None,
    ) -> RolloutDocument:
        """Roll a version out to some or all devices. The others run the previous version.

        The version's manifest is signed if necessary. Rolling out a halted version starts a new roll-out.

        Args:
            manifest: the version.
            percent: the share of the devices that get it.
            comparison: how it compares with the version that it replaces. By default their published metrics are
                compared.
            plan: stages that take the place of `percent`. The same version with the same plan keeps its progress.
            seen: the roll-out that the caller means to replace.

        Raises:
            ChangedMeanwhile: the roll-out is no longer as it was seen.
            ModelNotFound: the version cannot be run.
            DataInvalid: a file does not match the manifest, or the manifest was changed after it was signed.
        """
        # First check and sign the version. Then gather the warnings and what it needs of a device, and store the
        # roll-out.
        if not any(entry.name == keys.ONNX_FILE for entry in manifest.files):
            manifest = add_attached_onnx(manifest, self.models.get)
        check_usable(manifest, on_devices=True)
        if wrong := [entry.key for entry in manifest.files if not self._is_intact(entry)]:
            raise DataInvalid(f"{', '.join(wrong)}: the stored file does not match the manifest")
        self._sign_manifest(manifest.task, manifest.version)
        comparison = comparison or self.compare_published(manifest, plan)
        warning = warn_about(manifest, comparison, read_onnx_caveats(manifest, self.models.get))
        # Devices that run an unfinished roll-out's version may meet other inputs or classes in the new one, so the
        # warning names those differences, too.
        if (on_trial := find_change(self.models.get, manifest, self.find_on_trial(manifest))) is not None:
            warning = f"{warning or ''} {on_trial.summary}".strip()
        requires = {manifest.version: self._list_requires(manifest)}
        candidates = self._find_candidates(manifest.task, percent if plan is None else plan.percents[0], plan)

        def changed(current: Rollout | None) -> Rollout:
            # This function runs again if another writer has changed the row meanwhile.
            check_rollout(seen, current)
            store_pauses(self.models, self.devices.schedules, current, self.now())
            refuse_deleted_version(self.models.get, manifest.task, manifest.version)
            if current is not None and current.state == "ROLLING" and current.ordered.version == manifest.version:
                # The order is renewed, because the stored one may come from a backup and be older than what
                # devices have seen.
                first = current.first_order
                rollout = self._sign_order(current, first.task, first.version, first.previous, first=first)
                rollout = rollout.model_copy(update={"percent": current.percent, "selection": get_selection(current)})
            else:
                rollout = self._sign_order(
                    current, manifest.task, manifest.version, _find_fallback(current, manifest.version)
                )
            if plan is None:
                rollout = set_percent(rollout, percent, candidates, self.now())
            else:
                rollout = self._add_stages(rollout, current, plan, comparison, candidates)
            return _set_requires(rollout, requires if current is None else current.requires | requires)

        done = RolloutDocument.of(self.devices.change_rollout(manifest.task, apply_once(changed)))
        remarks = {"notice": describe_device_audience(apply_lapse(manifest, self.models.get)), "warning": warning}
        return done.model_copy(update={**remarks, "comparison": comparison})

    def roll_back(self, task: str, sequence: int | None = None) -> RolloutDocument:
        """Return all devices to the version before the task's last roll-out.

        With a `sequence`, the last roll-out must have that number, so that a caller cannot undo one it has not seen.

        Raises:
            UsageError: there is no previous version.
            RolloutChanged: the last roll-out is another one.
        """

        def changed(current: Rollout | None) -> Rollout:
            if current is not None and sequence not in (None, current.number):
                raise RolloutChanged(
                    f"the roll-out of task {task!r} is number {current.number} by now, of version "
                    f"{current.ordered.version}: check it, and try again"
                )
            previous = None if current is None else current.ordered.previous
            if current is None or previous is None:
                raise UsageError(
                    f"task {task!r} has no previous roll-out to return to: roll out the version that you want"
                )
            # A rollback is a roll-out of the previous version to all devices. It has no previous version itself.
            rollback = set_percent(self._sign_order(current, task, previous, None), 100, candidates, self.now())
            return _set_requires(rollback, current.requires).model_copy(update={"rolled_back": current.ordered.version})

        # A rollback pauses a schedule that retrains the task, and the API may still serve the rejected version. The
        # result reports both.
        schedules = self.devices.schedules.schedules(task)
        candidates = self._find_candidates(task)
        stored = self.devices.change_rollout(task, apply_once(changed))
        store_pauses(self.models, self.devices.schedules, stored, self.now())
        done = RolloutDocument.of(stored, warn_if_still_served(self.models, schedules, stored))
        done = done.model_copy(update={"notice": announce_pause(schedules)})
        note(pauses_schedule=done.notice is not None)
        manifest = find_record(self.models, keys.model_file(task, done.version, keys.MANIFEST_FILE), Manifest)
        if manifest is None:
            return done
        caveats = read_onnx_caveats(add_attached_onnx(manifest, self.models.get), self.models.get)
        return done.model_copy(update={"warning": warn_about(manifest, None, caveats)})

    def _find_candidates(self, task: str, percent: int = 100, plan: StagePlan | None = None) -> Candidates:
        """Return the task's devices, among which a roll-out chooses.

        If it has none yet, a roll-out to all counts those that have enrolled but not started. One to a share selects
        none of them, because they may go to other tasks. WatchFleet selects from those that come.
        """
        record = self.devices.task_devices
        with_sharing = plan is not None and plan.compares_answers
        candidates = record.find_candidates(task, self.now().timestamp(), with_sharing=with_sharing)
        return candidates if candidates.total or percent < 100 else record.find_newcomers()

    def _sign_order(
        self,
        current: Rollout | None,
        task: str,
        version: int,
        previous: int | None,
        *,
        first: RolloutOrder | None = None,
    ) -> Rollout:
        """Return a roll-out with a new signed order, for `set_percent`.

        If that renews a `first` one, the same devices stay selected.
        """
        order = RolloutOrder(
            task=task,
            # Devices refuse an older number than they have seen. The time keeps the numbers rising even after the table
            # was restored from a backup.
            sequence=max(1 if current is None else current.ordered.sequence + 1, int(self.now().timestamp())),
            version=version,
            previous=previous,
            ordered_at=self.now().isoformat(timespec="seconds"),
        )
        body = order.model_dump_json()
        signature = base64.b64encode(self.publisher.sign(body.encode())).decode()
        return Rollout(
            order=Signed(body=body, signature=signature),
            first_sequence=None if first is None else first.sequence,
            # The number that operators see rises by one, except when an order is only renewed.
            ordinal=1 if current is None else current.number + (first is None),
            # This and the next three fields are placeholders, which `set_percent` replaces.
            percent=1,
            selection=Selection(),
            chosen=0,
            halts_at=1,
            changed_at=order.ordered_at,
        )

    def _add_stages(
        self,
        rollout: Rollout,
        current: Rollout | None,
        plan: StagePlan,
        comparison: Comparison | None,
        candidates: Candidates,
    ) -> Rollout:
        """Return a roll-out at the first stage of a plan, or at the one that the same stages have already reached."""
        if current and current.number == rollout.number and current.stages and current.stages.plan.has_stages_of(plan):
            stages = current.stages
            if stages.plan != plan:
                stages = stages.model_copy(update={"plan": plan, "waits_for": None, "waits_code": None})
            percent = current.percent
        else:
            # The stages record which classes the new version adds or removes.
            change = None if comparison is None else comparison.interface_change
            classes = () if change is None else change.added_classes + change.removed_classes
            stages = Stages(plan=plan, index=0, began_at=rollout.changed_at, changed_classes=classes or None)
            percent = plan.percents[0]
        return set_percent(rollout.model_copy(update={"stages": stages}), percent, candidates, self.now())

    def _list_requires(self, manifest: Manifest) -> tuple[str, ...]:
        """Return the features that a device needs to answer with a version."""
        stored = {entry.name: entry.key for entry in manifest.files}
        spec: TaskSpec | DetectorSpec
        if keys.DETECTOR_FILE in list_needed_files(manifest):
            spec = read_record(self.models, stored[keys.DETECTOR_FILE], DetectorSpec)
        else:
            spec = read_record(self.models, stored[keys.SPEC_FILE], TaskSpec)
        return list_program_features(read_served_spec(spec, manifest.version, self.models.get), only_predicts=True)

    def _is_intact(self, entry: FileEntry) -> bool:
        try:
            read_verified(self.models, entry.key, entry.sha256)
        except DataInvalid, ObjectNotFound:
            return False
        return True

    def _sign_manifest(self, task: str, version: int) -> None:
        """Store the signatures of a manifest, unless they exist: of its bytes, and then of those that devices get."""
        stored = self.models.get(keys.model_file(task, version, keys.MANIFEST_FILE))
        for name, body in list_signed_manifests(stored, self.models).items():
            key = keys.model_file(task, version, name)
            if self.models.find(key) is None:
                self.models.put_once(key, self.publisher.sign(body))
            if not is_signed(self.publisher.public_key(), self.models.get(key), body):
                raise DataInvalid(
                    f"{key} does not match the manifest: version {version} was changed after it was signed"
                )


def list_signed_manifests(stored: bytes, models: ObjectStore) -> dict[str, bytes]:
    """Return a stored manifest and the form that devices get, each by the name of the file with its signature.

    Devices get the manifest without the names of sites, and with the attached files. If that changes nothing, the
    result has only one entry.
    """
    offered = add_attached_files(anonymize_manifest(stored), models.get)
    return {keys.SIGNATURE_FILE: stored, choose_signature_file(stored, offered): offered}


def _set_requires(rollout: Rollout, known: dict[int, tuple[str, ...]]) -> Rollout:
    """Return a roll-out with the features that its two versions require, from those of the `known` versions."""
    ordered = (rollout.ordered.version, rollout.ordered.previous)
    return rollout.model_copy(update={"requires": {one: names for one, names in known.items() if one in ordered}})


def _find_fallback(current: Rollout | None, version: int) -> int | None:
    """Return the version for the devices that do not get `version`, or None.

    That is the current roll-out's version if that roll-out is *settled*: it has reached all devices and passed its
    stages. Otherwise it is its previous version. The result is None if that is `version` itself.
    """
    if current is None:
        return None
    settled = current.settled_version
    return None if settled == version else settled
