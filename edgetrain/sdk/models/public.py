"""`Deployment.models`: list, download and use published model versions, and make them live.

A version is a folder in ModelsBucket, with a manifest that lists the checksum of each file. To *promote* a version
makes the task's endpoint answer with it. To *roll it out* makes enrolled devices install it. The modules that do the
work are imported inside the methods, so that a command loads only what it uses.

A *trainer* is a user's own training code, whose versions are served as ONNX files. A version's *interface* is its
inputs and outputs. The session's `federation` holds the deployment's buckets, state table and outputs.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Literal, Unpack

from edgetrain import keys
from edgetrain.arguments.calls import word_for_python
from edgetrain.arguments.data_options import attach_options
from edgetrain.common.text.option_words import option
from edgetrain.common.text.paths import from_home
from edgetrain.deployment.naming import DEPLOY_ENDPOINTS
from edgetrain.errors import NotDeployed, UsageError

if TYPE_CHECKING:
    from edgetrain.arguments.argument_types import RowsLike, ThresholdsLike
    from edgetrain.arguments.keywords import PredictOptions
    from edgetrain.cloud.session import Session
    from edgetrain.contracts import Manifest
    from edgetrain.contracts.devices import RolloutDocument
    from edgetrain.contracts.verdicts import Comparison
    from edgetrain.documents.models import (
        AccessDocument,
        DownloadDocument,
        ModelVersion,
        PretrainedDocument,
        PromoteDocument,
        VerifyDocument,
    )
    from edgetrain.exporting.exports import Exporter
    from edgetrain.predicting.predictions import Predictions
    from edgetrain.server.comparison.decision import Decision
    from edgetrain.server.state.fleet.rollouts import Rollouts


@word_for_python()
class Models:
    """The published versions of all tasks. `task` is a task's name or file, and `version` is by default the newest."""

    def __init__(self, session: "Session") -> None:
        """Create `Deployment.models`. Programs use that attribute, and do not call this.

        Args:
            session: The connection to the deployment.
        """
        self._session = session

    def list(self, task: str | Path | None = None) -> "Sequence[ModelVersion]":
        """Return the versions of one task or of all, newest first.

        Args:
            task: The task's name or file. Default: all tasks.
        """
        from edgetrain.cloud.registry import describe_models

        name = None if task is None else self._session.resolve_task_name(task)
        return describe_models(self._session.federation, name)

    def show(self, task: str | Path, version: int | None = None) -> "ModelVersion":
        """Return a version's metrics, origin and files, and in `monitoring` its drift and its evaluations.

        Args:
            task: The task's name or file.
            version: The version's number. Default: the newest.
        """
        from edgetrain.cloud.registry import describe_model
        from edgetrain.server.history.monitoring import read_monitoring

        federation = self._session.federation
        manifest = self._find(task, version, with_deleted=True)
        monitoring = None if federation.devices is None else read_monitoring(federation.devices.monitoring, manifest)
        return describe_model(federation, manifest).model_copy(update={"monitoring": monitoring})

    def accept_drift(self, task: str | Path, *, device: str | None = None) -> None:
        """Accept a harmless, lasting change in the data, so that the coming days count as the usual ones.

        Args:
            task: The task's name or file.
            device: The name or id of the only device whose data have changed. Default: all devices and the endpoint.
        """
        from edgetrain.cloud.publisher import connect_publisher
        from edgetrain.operating.fleet.devices import accept_drift

        name = self._session.resolve_task_name(task)
        accept_drift(connect_publisher(self._session.connection)[1], name, device)

    def download(
        self,
        task: str | Path,
        folder: str | Path | None = None,
        *,
        version: int | None = None,
        format: Literal["files", "keras", "onnx", "int8"] = "files",  # noqa: A002 (as the command's option)
        client: str | None = None,
        pictures: str | Path | None = None,
        columns: bool = False,
    ) -> "DownloadDocument":
        """Download a version's files into a folder, and check them against its manifest.

        A version with its own trainer also gets `state_dict.safetensors`. Its `model.onnx` is the one that was
        promoted, or else the one that the trainer's `export` writes.

        Args:
            task: The task's name or file. If it is a trainer's file, its `export` writes the subfolder `export`.
            folder: Where the files go. Default: `models/TASK/VERSION`, followed by `-CLIENT` or `-int8` for these
                variants.
            version: The version's number. Default: the newest.
            format: `keras` adds `model.keras`, and `onnx` adds `model.onnx`, as `Result.save` does. `int8` writes a
                detector whose `model.tflite` computes only with integers; the result's `int8` then has its AP next to
                that of the float model.
            client: A client of a personalised run. The files then have this client's own weights.
            pictures: For `int8`: a folder of typical images for the calibration. Default: the task's training images.
            columns: Whether `model.onnx` has one input for each column of a table, in place of `input`.
        """
        from edgetrain.cloud.session import format_task_argument
        from edgetrain.datasets.owners import client_id
        from edgetrain.documents.models import DownloadDocument
        from edgetrain.exporting.saving import Format, save_model
        from edgetrain.exporting.sources import open_version
        from edgetrain.models.inference.versions import add_attached_onnx
        from edgetrain.simulation.personal_models import open_own_model

        wanted = Format(format, columns, None if pictures is None else from_home(pictures))
        federation = self._session.federation
        manifest = self._find(task, version)
        source = open_version(self._session, manifest, format_task_argument(task))
        if client is not None:
            client = client_id(str(client))
            source = open_own_model(federation, manifest, source, client)
        name = "-".join(filter(None, [str(manifest.version), client, "int8" if format == "int8" else None]))
        place = Path("models", manifest.task, name) if folder is None else from_home(folder)
        saved = save_model(source, place, wanted)
        files = saved.files
        if client is None and manifest.has_trainer:
            # A trainer's `model.onnx` is attached after the publication, so the stored manifest does not list it.
            files = add_attached_onnx(manifest, federation.models.get).files
        return DownloadDocument(
            task=manifest.task, version=manifest.version, folder=str(place.absolute()), files=files, int8=saved.int8
        )

    def predict(
        self,
        task: str | Path,
        rows: "RowsLike",
        *,
        version: int | None = None,
        thresholds: "ThresholdsLike | None" = None,
        explain: bool = False,
        **options: "Unpack[PredictOptions]",
    ) -> "Predictions":
        """Apply a version to raw input, on this machine, as `edgetrain.predict` does.

        Args:
            task: The task's name or file.
            rows: The input, as for `edgetrain.predict`.
            version: The version's number. Default: the newest.
            thresholds: As in `edgetrain.predict`.
            explain: As in `edgetrain.predict`.
            **options: The data options of `edgetrain.predict`.
        """
        from edgetrain.predicting.predictions import join_predictions

        batches = self.predict_in_batches(
            task, rows, version=version, thresholds=thresholds, explain=explain, **options
        )
        return join_predictions(batches)

    def predict_in_batches(
        self,
        task: str | Path,
        rows: "RowsLike",
        *,
        version: int | None = None,
        thresholds: "ThresholdsLike | None" = None,
        explain: bool = False,
        **options: "Unpack[PredictOptions]",
    ) -> Iterator["Predictions"]:
        """Yield the result of `predict` in pieces, so that a long table, log or sound needs bounded memory.

        Args:
            task: The task's name or file.
            rows: The input, as for `edgetrain.predict`.
            version: The version's number. Default: the newest.
            thresholds: As in `edgetrain.predict`.
            explain: As in `edgetrain.predict`.
            **options: The data options of `edgetrain.predict`.
        """
        from edgetrain.cloud.registry import fetch_version_files
        from edgetrain.contracts import TaskSpec
        from edgetrain.models.inference.versions import explain_unusable, list_needed_files
        from edgetrain.predicting.answering import predict_batches_from_files
        from edgetrain.server.state.live_version import read_served_pointer
        from edgetrain.storage.base import parse_record

        rows = attach_options(rows, options)
        manifest = self._find(task, version)
        live = read_served_pointer(self._session.federation.models, manifest.task)
        about_live = (
            "" if live is None or live.version == manifest.version else f"; the live one is version {live.version}"
        )
        self._session.reporter.note(f"Using {manifest.task} version {manifest.version}{about_live}.")
        if (exporter := self._exporter(task, manifest)) is not None:
            from edgetrain.federated.weights import decode_as_views

            fetch_weights = partial(fetch_version_files, self._session.federation, manifest, [keys.WEIGHTS_FILE])
            files = exporter.runnable(lambda: decode_as_views(fetch_weights()[keys.WEIGHTS_FILE]))
        elif (why := explain_unusable(manifest)) is not None:
            raise UsageError(why)
        else:
            files = fetch_version_files(self._session.federation, manifest, list_needed_files(manifest))
            # A standalone model, such as a forest of boosted trees, also needs its file of weights to predict.
            if keys.SPEC_FILE in files and parse_record(files[keys.SPEC_FILE], keys.SPEC_FILE, TaskSpec).is_standalone:
                files |= fetch_version_files(self._session.federation, manifest, [keys.WEIGHTS_FILE])
        files = {**files, keys.MANIFEST_FILE: manifest.model_dump_json().encode()}
        batches = predict_batches_from_files(files, rows, thresholds, explain=explain)
        return (replace(batch, version=manifest.version) for batch in batches)

    def choose_thresholds(
        self,
        task: str | Path,
        thresholds: "ThresholdsLike",
        *,
        version: int | None = None,
        sites: str | Sequence[str] | None = None,
        devices: int | None = None,
        secure_aggregation: bool | None = None,
        force: bool = False,
    ) -> "ModelVersion":
        """Publish a classifier's weights with other thresholds, as a new version that can be promoted or rolled out.

        Nothing is trained. By default the thresholds are measured on the imported test set. If measuring is impossible
        or would cost privacy, the new version keeps only the metrics that need no thresholds.

        Args:
            task: The task's name or file.
            thresholds: The new thresholds, as in `edgetrain.predict`.
            version: The version whose weights are used. Default: the newest.
            sites: Measure the thresholds at these sites instead.
            devices: Measure them on this number of devices instead.
            secure_aggregation: Whether these mask their counts, as in `Deployment.evaluate`.
            force: Measure a private version on the clients' examples. Neither version has an epsilon afterwards.
        """
        from edgetrain.cloud.registry import describe_model
        from edgetrain.sdk.models.choosing_thresholds import publish_thresholds

        given = {"sites": sites, "devices": devices, "secure_aggregation": secure_aggregation}
        where = {name: value for name, value in given.items() if value is not None}
        manifest = publish_thresholds(self._session, self._find(task, version), thresholds, where, force=force)
        return describe_model(self._session.federation, manifest)

    def verify(self, task: str | Path, version: int | None = None) -> "VerifyDocument":
        """Compare a version's stored files with its manifest. The result is `intact` if all are equal.

        Args:
            task: The task's name or file.
            version: The version's number. Default: the newest.
        """
        from edgetrain.cloud.registry import verify_model
        from edgetrain.documents.models import VerifyDocument

        manifest = self._find(task, version)
        files = verify_model(self._session.federation, manifest)
        return VerifyDocument(
            task=manifest.task, version=manifest.version, intact=all(file.intact for file in files), files=files
        )

    def access(self, task: str | Path, version: int, *, is_open: bool | None = None) -> "AccessDocument":
        """Return whether everybody who can sign in may download a version through the API, or change that.

        A version that can reveal its training data is closed until it is opened or rolled out (docs/security.md).
        Operators can always download it.

        Args:
            task: The task's name or file.
            version: The version's number.
            is_open: True opens the version, and False closes it. By default nothing is changed.
        """
        from datetime import UTC, datetime

        from edgetrain.contracts.versions import VersionAccess
        from edgetrain.documents.models import AccessDocument
        from edgetrain.server.state import version_access

        manifest = self._find(task, version)
        federation = self._session.federation
        if is_open is not None:
            decision = VersionAccess(is_open=is_open, decided_at=datetime.now(UTC).isoformat(timespec="seconds"))
            federation.models.put(
                keys.model_file(manifest.task, version, keys.ACCESS_FILE), decision.model_dump_json().encode()
            )
        stored = manifest, federation.models.get, federation.runs.get
        return AccessDocument(
            task=manifest.task,
            version=version,
            is_open=version_access.is_open(*stored),
            reveals_data=version_access.reveals_owners_data(*stored),
        )

    def import_pretrained(
        self,
        model: Literal["ssd-mobilenet-v2", "detr-resnet-50"] | str | Path = "ssd-mobilenet-v2",
        *,
        task: str | None = None,
    ) -> "PretrainedDocument":
        """Register a saved simulation, or a pretrained detector, as a version, unless it is registered.

        `promote` makes it live. The small detector answers at once, unless `objects` has a live version.

        Args:
            model: The folder of `Result.save` or `simulate(save=...)`, which is checked first.
                Or a detector for the task `objects`:
                `ssd-mobilenet-v2` becomes version 1, and `detr-resnet-50` is downloaded from the Hugging Face hub.
            task: For a folder: the task that gets the version. Default: the simulation's.
        """
        from edgetrain.operating.setup import pretrained
        from edgetrain.operating.setup.first_detectors import serve_small_detector

        if model not in ("ssd-mobilenet-v2", "detr-resnet-50"):
            from edgetrain.operating.versions.importing import import_simulation

            if not isinstance(model, str | Path) or not from_home(model).is_dir():
                raise UsageError(
                    f"model is {model!r}: expected ssd-mobilenet-v2 or detr-resnet-50, or a saved simulation's folder"
                )
            return import_simulation(self._session, from_home(model), task)
        if task is not None:
            raise UsageError(
                f"{option('task')} is for a saved simulation, and {model} is a version of task objects: leave it out"
            )
        session = self._session
        if model == "ssd-mobilenet-v2":
            document = pretrained.import_pretrained(session.federation)
        else:
            document = pretrained.import_detr(session.federation, self._detr_files)
        # Both imports register the small detector.
        serve_small_detector(session.connection, session.federation, session.reporter.note)
        return document

    def promote(
        self,
        task: str | Path,
        version: int | None = None,
        *,
        force: bool = False,
        confirm: "Callable[[Comparison], bool | None] | None" = None,
    ) -> "PromoteDocument":
        """Test a version at the task's endpoint, and wait until it is live.

        The result's `comparison` is with the version that was live. A worse version is refused with `UsageError`,
        unless it is forced, or is a rollback to the version that the live one has replaced.

        Args:
            task: The task's name or file. The first promotion of a trainer's version needs the trainer's file: the
                `model.onnx` of its `export` is then checked, and attached to the version.
            version: The version's number. Default: the newest.
            force: Promote it even if it is worse than the live version, or than a constant box.
            confirm: Called first with the comparison, if the live version is better or has another interface. It may
                raise an error to keep that version, or return True to let a worse one replace it.
        """
        from edgetrain.contracts.seen import SeenLive
        from edgetrain.documents.models import PromoteDocument
        from edgetrain.federated.privacy.audience import describe_api_audience
        from edgetrain.models.evaluation.comparison import warn_about
        from edgetrain.models.evaluation.onnx_checks import read_onnx_caveats
        from edgetrain.models.inference.interfaces import read_served_interface
        from edgetrain.models.inference.sample_requests import format_curl
        from edgetrain.models.inference.versions import check_usable
        from edgetrain.predicting.at_endpoint import read_served_description
        from edgetrain.server.comparison.gate import decide_choice
        from edgetrain.server.state.central import promoting as serving
        from edgetrain.server.state.central.promotions import Promotions
        from edgetrain.server.state.lapses import apply_lapse
        from edgetrain.server.state.version_interfaces import find_live

        session = self._session
        manifest = self._find(task, version)
        # The phases are: refuse a version that cannot go live, compare it with the live one, promote it, and describe
        # the result. This first check uses only the version's own metrics.
        _require_passing(manifest, decide_choice(manifest.metrics, force=force))
        check_usable(manifest := self._attach(task, manifest, on_devices=False))
        outputs = session.federation.outputs
        models = session.federation.models
        # The shared endpoint serves every task that has no endpoint of its own.
        if outputs.shared_endpoint is None:
            raise NotDeployed(
                f"task {manifest.task!r} has no endpoint",
                remedy=f"{DEPLOY_ENDPOINTS}, or call the construct's add_serving",
            )
        promotions = Promotions(s3=session.connection.client("s3"), bucket=outputs.models_bucket)
        # Comparing and confirming can take minutes. A version that goes live meanwhile is not replaced unseen.
        seen = SeenLive.of(promotions.standing(manifest.task))
        live = find_live(models, manifest.task)
        comparison = self._compare(manifest, live)
        is_confirmed = _ask(confirm, comparison)
        previous = promotions.read_previous(manifest.task)
        decision = decide_choice(manifest.metrics, comparison, previous_version=previous, force=force or is_confirmed)
        _require_passing(manifest, decision)
        audience = describe_api_audience(apply_lapse(manifest, models.get))
        warning = warn_about(manifest, comparison, read_onnx_caveats(manifest, models.get))
        with session.record("PromoteVersion", task=manifest.task, version=manifest.version, force=force):
            promoted = serving.promote(
                promotions, session.endpoints, manifest, models, session.reporter.note, seen=seen
            )
        interface = read_served_interface(
            read_served_description(models, manifest.task, promoted.version), promoted.version, models.get
        )
        for remark in filter(None, (audience, _omit_change(warning, comparison))):
            session.reporter.note(remark)
        return PromoteDocument(
            task=manifest.task,
            version=promoted.version,
            previous_version=promoted.previous,
            endpoint=outputs.endpoints.get(manifest.task, outputs.shared_endpoint),
            audience=audience,
            warning=warning,
            comparison=comparison,
            curl=None if outputs.api_url is None else format_curl(outputs.api_url, manifest.task, interface),
        )

    def rollout(
        self,
        task: str | Path,
        version: int,
        *,
        percent: int | None = None,
        stages: Sequence[int] | str | None = None,
        wait: str | timedelta | None = None,
        needs_counts: bool | None = None,
        follow: bool = False,
        force: bool = False,
        confirm: "Callable[[Comparison], bool | None] | None" = None,
    ) -> "RolloutDocument":
        """Let all devices, or some of them, run a version.

        The roll-out halts if the version fails on too many devices. A trainer's version goes only to the devices that
        have ONNX Runtime.

        A version that is worse than the one on the devices is refused with `UsageError`, as by `promote`, unless it is
        live already.

        Args:
            task: The task's name or file. A trainer's version that was never promoted needs the file, as for `promote`.
            version: The version's number.
            percent: The percentage of the devices that get it. Default: 100.
            stages: In place of `percent`: rising percentages, such as `[10, 50, 100]`. The roll-out advances by itself
                while its devices run the version without failure.
            wait: The shortest time of each stage. Default: `"1d"`.
            needs_counts: By default, stages also compare the answers of the devices that share counts. With True, no
                stage passes without that, and a fleet that shares none is refused. With False, they compare none.
            follow: With `stages`: return only when the roll-out has ended. The result's `state` shows how it ended.
            force: Roll it out even if it is worse than the version on the devices, or than a constant box.
            confirm: Called first with the comparison, if the version that it replaces is better or has another
                interface. It may raise an error to keep that version, or return True to let a worse one replace it.
        """
        from edgetrain.contracts.seen import SeenRollout
        from edgetrain.federated.fleet.stage_plans import parse_stage_plan
        from edgetrain.operating.fleet.stages import check_stages, follow_stages
        from edgetrain.server.comparison.rollout_choice import decide_rollout
        from edgetrain.server.state.rejections import add_still_served

        plan = parse_stage_plan(stages, wait, needs_counts=needs_counts)
        if plan is not None and percent is not None:
            raise UsageError(
                f"{option('percent')} and {option('stages')} exclude each other: give the percentage as the last stage"
            )
        if plan is None and follow:
            raise UsageError(f"{option('follow')} is for a roll-out in stages: add {option('stages', '10,50,100')}")
        percent = 100 if percent is None else percent
        if not isinstance(percent, int) or not 1 <= percent <= 100:
            raise UsageError(f'percent is {percent!r}: expected 1 to 100, as in rollout("detection", 2, percent=10)')
        manifest = self._attach(task, self._find(task, version), on_devices=True)
        rollouts = self._rollouts()
        connection = self._session.connection
        note = self._session.reporter.note
        if plan is not None:
            check_stages(connection, rollouts.devices, manifest.task, plan, note)
        # Comparing and confirming can take minutes. A roll-out that changes meanwhile is not replaced unseen.
        current = rollouts.devices.rollout(manifest.task)
        seen = SeenRollout.of(current)
        # Repeating a plan that has begun replaces nothing. Otherwise there may be two versions to compare with: the one
        # that it replaces, and that of an unfinished roll-out. The second is compared only for the notes and `confirm`.
        replaced = None if rollouts.has_begun(manifest, plan) else rollouts.find_replaced(manifest)
        comparison = self._compare(manifest, replaced)
        is_forced = _ask(confirm, comparison) or force
        _require_passing(manifest, decide_rollout(rollouts.models, current, manifest, comparison, force=is_forced))
        _ask(confirm, self._compare(manifest, rollouts.find_on_trial(manifest)))
        wanted = {"percent": percent} if plan is None else {"stages": plan.percents}
        with self._session.record("RollOutModel", task=manifest.task, version=manifest.version, force=force, **wanted):
            begun = self._report_remarks(rollouts.roll_out(manifest, percent, comparison, plan=plan, seen=seen))
        if not follow:
            return begun
        ended = follow_stages(connection, rollouts.devices, begun, note)
        return add_still_served(rollouts.models, rollouts.devices, ended)

    def rollback(self, task: str | Path) -> "RolloutDocument":
        """Return all devices to the version before the last roll-out.

        If the task has a schedule, that pauses, and undoes its own promotion.

        Args:
            task: The task's name or file.
        """
        name = self._session.resolve_task_name(task)
        with self._session.record("RollBackModel", task=name):
            return self._report_remarks(self._rollouts().roll_back(name))

    def _compare(self, new: "Manifest", in_use: "Manifest | None") -> "Comparison | None":
        """Compare a version with the one in use, and report the result unless the version is worse."""
        from edgetrain.operating.versions.comparing import compare_on_same_data

        if in_use is None or in_use.version == new.version:
            return None
        comparison = compare_on_same_data(self._session.federation, new, in_use, self._session.reporter.note)
        if not comparison.is_worse:
            self._session.reporter.note(comparison.summary)
        if comparison.interface_change is not None:
            self._session.reporter.note(comparison.interface_change.summary)
        return comparison

    def _report_remarks(self, done: "RolloutDocument") -> "RolloutDocument":
        for remark in filter(None, (done.notice, _omit_change(done.warning, done.comparison), done.still_served)):
            self._session.reporter.note(remark)
        return done

    def _find(self, task: str | Path, version: int | None, *, with_deleted: bool = False) -> "Manifest":
        from edgetrain.cloud.registry import find_model

        if version is not None and (not isinstance(version, int) or version < 1):
            raise UsageError(f"version is {version!r}: expected a whole number from 1, such as version=2")
        return find_model(
            self._session.federation, self._session.resolve_task_name(task), version, with_deleted=with_deleted
        )

    def _exporter(self, task: str | Path, manifest: "Manifest") -> "Exporter | None":
        """Return what runs the `export` of a trainer's version, or None for a version without a trainer."""
        if not manifest.has_trainer:
            return None
        from edgetrain.cloud.session import format_task_argument
        from edgetrain.exporting.exports import open_exporter

        return open_exporter(self._session, manifest, format_task_argument(task))

    def _attach(self, task: str | Path, manifest: "Manifest", *, on_devices: bool) -> "Manifest":
        """Return the manifest of a version that is about to go live.

        Endpoints and devices answer for a trainer's version with its `model.onnx`. If the version has none yet, that
        file is exported and attached first, and the returned manifest lists it.
        """
        if (exporter := self._exporter(task, manifest)) is None:
            return manifest
        from edgetrain.cloud.session import format_task_argument
        from edgetrain.operating.versions.attaching import attach_onnx
        from edgetrain.tasks.files.loading import is_file

        # A user who names the trainer's file expects its present `export` to be served, so an attached model is
        # compared.
        compare = is_file(format_task_argument(task))
        return attach_onnx(self._session.federation, manifest, exporter, compare=compare, on_devices=on_devices)

    def _detr_files(self) -> dict[str, bytes]:
        from edgetrain.operating.setup.converted_detr import detr_files

        note = self._session.reporter.note
        files = detr_files(note)
        note(f"uploading {sum(map(len, files.values())) / 1e6:.0f} MB")
        return files

    def _rollouts(self) -> "Rollouts":
        from edgetrain.cloud.publisher import connect_publisher
        from edgetrain.server.state.fleet.rollouts import Rollouts

        publisher, devices = connect_publisher(self._session.connection)
        return Rollouts(devices, self._session.federation.models, publisher, partial(datetime.now, UTC))


def _ask(confirm: "Callable[[Comparison], bool | None] | None", comparison: "Comparison | None") -> bool:
    """Call `confirm` about a worse version, or one with another interface. Return whether its answer is True."""
    if confirm is None or comparison is None or not (comparison.is_worse or comparison.interface_change is not None):
        return False
    return confirm(comparison) is True


def _require_passing(manifest: "Manifest", decision: "Decision") -> None:
    """Raise `UsageError` unless the gate lets the version go live."""
    if not decision.is_good_enough:
        raise UsageError(f"version {manifest.version} is not deployed without {option('force')}: {decision.why}")


def _omit_change(warning: str | None, comparison: "Comparison | None") -> str | None:
    """Return a warning without the changes of interface and thresholds that were shown before the version went live."""
    if warning is None or comparison is None:
        return warning
    if comparison.interface_change is not None:
        warning = warning.replace(comparison.interface_change.summary, "")
    # `Models._compare` has shown the comparison's summary only if the version is not worse.
    if comparison.threshold_change is not None and not comparison.is_worse:
        warning = warning.replace(comparison.threshold_change, "")
    return warning.strip()
