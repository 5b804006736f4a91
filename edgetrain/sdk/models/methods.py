"""The methods of `Deployment` for its endpoints' answers."""

from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, Unpack

from edgetrain.arguments.data_options import attach_options
from edgetrain.cloud.session import Session
from edgetrain.deployment.naming import DEPLOY_ENDPOINTS
from edgetrain.errors import NotDeployed

if TYPE_CHECKING:
    from edgetrain.arguments.argument_types import RowsLike, ThresholdsLike
    from edgetrain.arguments.keywords import PredictOptions
    from edgetrain.documents.models import DetectedDocument, DetectionsDocument
    from edgetrain.predicting.predictions import Predictions


class PredictionMethods:
    """A base class of `Deployment`."""

    # `Deployment` sets this. `_session.federation` has the buckets and the outputs of the deployed stacks.
    _session: Session

    def detect(
        self, image: Any, task: str = "objects", *, min_score: float | None = None, max_detections: int | None = None
    ) -> "Sequence[DetectedDocument]":
        """Return the objects that a task's live version finds in an image, best first.

        This calls the endpoint with your AWS permissions, so it needs no user of the API, and the image is not stored.
        It waits up to three minutes for an endpoint that is starting.

        Args:
            image: A JPEG or PNG file, its bytes, a Pillow image, or an array uint8 [height, width, 3].
            task: A detector with a live version. After `setup`, `coco` knows 80 classes.
            min_score: The lowest score to report, from 0 to 1. Default: the version's.
            max_detections: The most objects to report.

        Raises:
            NotDeployed: The deployment has no endpoint for the task.
            RequestRefused: No version has been promoted, or the task is not a detector.
            PictureInvalid: The image cannot be read.
        """
        return self.detect_with_details(image, task, min_score=min_score, max_detections=max_detections).detections

    def detect_with_details(
        self, image: Any, task: str = "objects", *, min_score: float | None = None, max_detections: int | None = None
    ) -> "DetectionsDocument":
        """Do what `detect` does, and return the whole answer of the endpoint.

        The result has the `detections`, the `model_version`, the image's size, and `notes` on outliers.

        Args:
            image: A JPEG or PNG file, its bytes, a Pillow image, or an array uint8 [height, width, 3].
            task: A detector with a live version.
            min_score: The lowest score to report, from 0 to 1. Default: the version's.
            max_detections: The most objects to report.
        """
        from edgetrain.predicting.detections import detect_at_endpoint
        from edgetrain.sdk.detection.public import read_image_bytes

        self._check_endpoint(task)
        return detect_at_endpoint(self._session, task, read_image_bytes(image), min_score, max_detections)

    def predict(
        self,
        task: str | Path,
        data: "RowsLike",
        *,
        thresholds: "ThresholdsLike | None" = None,
        explain: bool = False,
        **options: "Unpack[PredictOptions]",
    ) -> "Predictions":
        """Return the answers of a task's live version, as `edgetrain.predict` does on this machine, and its `version`.

        This calls the endpoint with your AWS permissions, so it needs no user of the API.
        A large input is sent in several requests. It waits up to three minutes for an endpoint that is starting.

        Args:
            task: The task's name or file.
            data: A table's file, a DataFrame, a dict of columns, a list of dicts, an array,
                images' files or bytes, or a folder.
            thresholds: As in `edgetrain.predict`.
            explain: As in `edgetrain.predict`. The contributions are computed here, from the live version's weights.
            **options: The data options of `edgetrain.predict`.

        Raises:
            NotDeployed: The deployment has no endpoint for the task.
            ModelNotFound: No version has been promoted.
            UsageError: The model does not take such input, or a column is missing or has an invalid cell.
        """
        from edgetrain.predicting.at_endpoint import predict_at_endpoint

        name = self._session.resolve_task_name(task)
        self._check_endpoint(name)
        # `attach_options` combines the data with the keywords into one `DataOptions`, if there are any keywords.
        rows = attach_options(data, options)
        session = self._session
        return predict_at_endpoint(
            session.federation.models,
            session.endpoints,
            name,
            rows,
            thresholds,
            explain=explain,
            say=session.reporter.note,
        )

    def _check_endpoint(self, task: str) -> None:
        if not self._session.federation.outputs.has_endpoint(task):
            raise NotDeployed(f"task {task!r} has no endpoint in this cloud", remedy=DEPLOY_ENDPOINTS)
