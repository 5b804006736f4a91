"""A model's answers, and their form in JSON.

`convert_outputs` turns a model's raw outputs into probabilities or predicted numbers. `Answers` holds these for a
batch, decides the classes, and writes the reply of `POST /predictions`. `parse_answers` reads such a reply.

An *instance* is one input, such as a row, an image, or a window of a *recording* (a time series or a sound). *Steps*
are the places within an instance that each get an answer, such as pixels. Most models have none. A *head* is one of a
model's several outputs. The *interface* describes a version's input and answers, and its `kind` is that of the task,
such as `classification`.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import reduce
from itertools import zip_longest
from typing import Any, Final, Self

import numpy as np
import numpy.typing as npt

from edgetrain.common.array_types import Float64
from edgetrain.common.text.figures import counted
from edgetrain.contracts import Kind
from edgetrain.contracts.drift import Counts
from edgetrain.contracts.heads import Head, locate_heads
from edgetrain.contracts.predictions import ModelInterface
from edgetrain.federated.fleet.histograms import add_counts
from edgetrain.inputs.declarations import (
    find_served_kind,
)
from edgetrain.inputs.examples import Span, name_times
from edgetrain.models.detection.detections import Detection
from edgetrain.models.inference.outliers import Outliers, describe_outliers, join_outliers
from edgetrain.models.scoring.decisions import decide_classes

#: The probability from which one of several labels counts as present.
MULTILABEL_THRESHOLD: Final = 0.5
#: Digits of a probability after the decimal point; float32 has no more.
PROBABILITY_DECIMALS: Final = 7


@dataclass(frozen=True)
class Answers:
    """The answers for some instances, in their order.

    Attributes:
        interface: describes the version that answered.
        values: probabilities or predicted numbers, [instances, *steps, labels]. For a detector, the best score of each
            class.
        detections: a detector's objects in each image.
        cut_scores: for each image, the best score among the objects that a limit has left out, or None.
        notes: sentences for the caller. Those about reading the input come first, and those about `outliers` last.
        lines: each row's line in its file, if the rows came from one.
        spans: where each window lies in its recording.
        instances: for each window, the position of its recording, if there were several.
        outliers: the inputs that are far outside the training data.
        counts: the histograms of the input and the answers, if they were asked for.
    """

    interface: ModelInterface
    values: Float64
    detections: tuple[tuple[Detection, ...], ...] | None = None
    notes: tuple[str, ...] = ()
    lines: tuple[int, ...] | None = None
    spans: tuple[Span, ...] = ()
    instances: tuple[int, ...] = ()
    outliers: tuple[Outliers, ...] = ()
    counts: Counts | None = None
    cut_scores: tuple[float | None, ...] = ()

    @property
    def reading_notes(self) -> tuple[str, ...]:
        """Return the notes that are not about outliers."""
        # The notes about outliers are the last ones.
        return self.notes[: len(self.notes) - len(describe_outliers(self.outliers))]

    @property
    def cut_rows(self) -> tuple[int, ...]:
        """Return the positions of the images that have more objects than are reported."""
        return tuple(row for row, score in enumerate(self.cut_scores) if score is not None)

    def describe_cut(self, names: str = "an image") -> tuple[str, ...]:
        """Return a note if a limit has left out objects. `names` are those of the images in `cut_rows`."""
        if self.detections is None or not self.cut_rows:
            return ()
        reported = counted(len(self.detections[self.cut_rows[0]]), "object")
        return (f"The answer for {names} is cut off after the best {reported}, although more reach the minimum score",)

    def narrow_detections(self, min_score: float, most: int | None = None) -> Self:
        """Return a detector's answers with at most `most` objects in an image, and none below `min_score`."""
        kept = []
        cut_scores = []
        for found, earlier_cut in zip_longest(self.detections or (), self.cut_scores):
            confident = tuple(detection for detection in found if detection.score >= min_score)
            kept.append(confident[:most])
            cut = confident[most].score if most is not None and len(confident) > most else earlier_cut
            cut_scores.append(cut if cut is not None and cut >= min_score else None)
        values = compute_best_scores(kept, len(self.interface.labels))
        return replace(self, values=values, detections=tuple(kept), cut_scores=tuple(cut_scores))

    def note_outliers(self, outliers: tuple[Outliers, ...]) -> Self:
        """Return the answers with these outliers and their notes."""
        return replace(self, notes=(*self.reading_notes, *describe_outliers(outliers)), outliers=outliers)

    @property
    def labels(self) -> tuple[str, ...]:
        """Return the names of the last axis of `values`, or its indices as text if the task has no labels."""
        return self.interface.labels or tuple(map(str, range(self.values.shape[-1])))

    def decide(self) -> npt.NDArray[np.intp]:
        """Return the number of the predicted class of each instance and step, by the version's thresholds."""
        return decide_classes(self.values, self.interface.thresholds)

    def choose_classes(self) -> list[Any]:
        """Return the name of each instance's predicted class, nested by step; None if the model heard only silence."""
        chosen = np.array(self.labels, object)[self.decide()]
        chosen[self.find_silence()] = None
        return [*chosen.tolist()]

    def find_silence(self) -> npt.NDArray[np.bool_]:
        """Return for each instance and step whether the model heard only silence.

        A model for sound that has no class for silence gives it the same probability for every class.
        """
        if len(self.labels) > 1 and find_served_kind(self.interface).has_silence:
            return np.asarray(np.ptp(self.values.round(PROBABILITY_DECIMALS), axis=-1) == 0)
        return np.zeros(self.values.shape[:-1], bool)

    def split_heads(self) -> dict[str, "Answers"]:
        """Return the probabilities or numbers of each head by its name, as if it were a model of its own."""
        heads = {}
        for head, values in split_head_values(self.interface.heads or (), self.interface.kind, self.values):
            head_fields = {"kind": head.kind, "labels": head.labels, "steps": head.steps, "heads": None}
            heads[head.name] = Answers(self.interface.model_copy(update=head_fields), values)
        return heads

    def to_documents(self) -> list[dict[str, Any]]:
        """Return each instance's answer as a JSON object in the form of `InstancePrediction`."""
        documents = self._format_answers()
        for name, answers in self.split_heads().items():
            for document, head_document in zip(documents, answers.to_documents(), strict=True):
                document.setdefault("heads", {})[name] = head_document
        if self.spans:
            documents = [name_times(span) | answer for span, answer in zip(self.spans, documents, strict=True)]
        if self.instances:
            documents = [
                {"instance": position, **answer} for position, answer in zip(self.instances, documents, strict=True)
            ]
        return documents

    def _format_answers(self) -> list[dict[str, Any]]:
        """Return each instance's answer in the JSON form of its kind of task, without heads or times."""
        labels = self.labels
        kind = self.interface.kind
        if self.detections is not None:
            return [
                {"objects": [_format_detection(labels, detection) for detection in detections]}
                | ({"is_cut": True} if row in self.cut_rows else {})
                for row, detections in enumerate(self.detections)
            ]
        if kind == "regression":
            # Going through text gives the shortest decimal of each float32: 0.1, and not 0.10000000149011612.
            shortest = self.values.astype(np.float32).astype(str).astype(np.float64)
            # With the labels moved to the front, each gets its number, or its nested list of steps.
            return [{"values": dict(zip(labels, row, strict=True))} for row in np.moveaxis(shortest, -1, 1).tolist()]
        # The labels move to the front, [instances, labels, *steps], so that each label gets its number or its nested
        # list.
        by_label = np.moveaxis(self.values.round(PROBABILITY_DECIMALS), -1, 1).tolist()
        if kind == "multilabel":
            field = "labels"
            chosen = [[labels[index] for index in np.flatnonzero(row >= MULTILABEL_THRESHOLD)] for row in self.values]
        else:
            field = "steps" if self.interface.steps else "label"
            chosen = self.choose_classes()
        return [
            {field: best, "probabilities": dict(zip(labels, row, strict=True))}
            for best, row in zip(chosen, by_label, strict=True)
        ]

    def reply(self) -> dict[str, Any]:
        """Return the body of the HTTP response, as a JSON object in the form of `PredictionsReply`."""
        body: dict[str, Any] = {"predictions": self.to_documents()}
        if self.lines is not None:
            body["lines"] = [*self.lines]
        if notes := [*self.describe_cut(), *self.notes]:
            body["notes"] = notes
        return body


def join_answers(batches: Sequence[Answers]) -> Answers:
    """Return the answers for an input's batches as one.

    Only recordings have several batches. They have no `detections` and no `lines`, so these are not joined.
    """
    if len(batches) == 1:
        return batches[0]
    return Answers(
        batches[0].interface,
        np.concatenate([batch.values for batch in batches]),
        notes=tuple(dict.fromkeys(note for batch in batches for note in batch.reading_notes)),
        spans=tuple(span for batch in batches for span in batch.spans),
        instances=tuple(position for batch in batches for position in batch.instances),
        counts=reduce(add_counts, (batch.counts for batch in batches if batch.counts), None),
    ).note_outliers(join_outliers(outliers for batch in batches for outliers in batch.outliers))


def collect_detections(
    interface: ModelInterface, found: Sequence[Sequence[Detection]], min_score: float = 0, most: int | None = None
) -> Answers:
    """Return a detector's answers.

    Args:
        interface: describes the detector.
        found: the objects in each image, sorted by falling score.
        min_score: objects with a lower score are dropped.
        most: how many objects of an image are kept at most; None keeps all.
    """
    whole = tuple(map(tuple, found))
    return Answers(interface, compute_best_scores(whole, len(interface.labels)), whole).narrow_detections(
        min_score, most
    )


def convert_outputs(interface: ModelInterface, raw: npt.NDArray[Any], *, are_probabilities: bool = False) -> Float64:
    """Convert a model's outputs [instances, *steps, numbers] into probabilities or predicted numbers.

    A classifier's outputs are logits, unless they `are_probabilities` already.
    """
    if interface.kind == "regression":
        return raw.astype(np.float64)
    # With a single class, its probability is always 1. The one output must not be taken for the logit of two classes.
    if interface.kind == "classification" and len(interface.labels) == 1:
        return np.ones(raw.shape)
    if are_probabilities:
        return complete_probabilities(interface.kind, raw)
    return logits_to_probabilities(interface.kind, raw)


def split_head_values(heads: Sequence[Head], kind: Kind | None, values: Float64) -> Iterator[tuple[Head, Float64]]:
    """Yield each head with its probabilities or numbers, [instances, *steps, labels].

    `values` has the numbers of all heads in one row for each instance, and `kind` is that of the whole task.
    """
    for head, place in locate_heads(heads):
        outputs = values[:, place].reshape(len(values), *head.steps, -1)
        if head.kind == "regression":
            yield head, outputs
        # For a multilabel task, `convert_outputs` has already applied the sigmoid to all heads.
        elif head.are_probabilities or kind == "multilabel":
            yield head, complete_probabilities(head.kind, outputs)
        else:
            yield head, logits_to_probabilities(head.kind, outputs)


def parse_answers(interface: ModelInterface, documents: Sequence[Mapping[str, Any]]) -> Answers:
    """Convert the JSON objects from `Answers.to_documents` back into `Answers`.

    Each object's numbers must still be in the order of the labels. Its times and its `heads` are not read.
    """
    if interface.kind == "detection":
        places = {label: at for at, label in enumerate(interface.labels)}
        found = tuple(
            tuple(Detection(places[one["label"]], one["score"], *one["box"]) for one in document["objects"])
            for document in documents
        )
        # A reply does not have the score of the first missing object, which is at most that of the last reported one.
        cut_scores = tuple(one["objects"][-1]["score"] if one.get("is_cut") else None for one in documents)
        return replace(collect_detections(interface, found), cut_scores=cut_scores)
    field = "values" if interface.kind == "regression" else "probabilities"
    # [instances, labels, *steps], from which the labels move back to the end.
    values = np.array([[*document[field].values()] for document in documents], np.float64)
    return Answers(interface, np.moveaxis(values, 1, -1))


def logits_to_probabilities(kind: Kind, logits: npt.NDArray[Any]) -> Float64:
    """Apply a sigmoid for a multilabel task, and otherwise a softmax, in float64.

    A classifier's single logit z counts as the pair (0, z). Both functions are written so that no large logit
    overflows.
    """
    wide = logits.astype(np.float64)
    if kind == "multilabel":
        return np.asarray(np.exp(-np.logaddexp(0, -wide)))
    if wide.shape[-1] == 1:
        wide = np.concatenate([np.zeros_like(wide), wide], -1)
    exponentials = np.exp(wide - wide.max(-1, keepdims=True))
    return np.asarray(exponentials / exponentials.sum(-1, keepdims=True))


def complete_probabilities(kind: Kind, given: npt.NDArray[Any]) -> Float64:
    """Clip the probabilities that a model outputs to [0, 1]. A classifier's single probability p becomes (1 - p, p)."""
    wide = given.astype(np.float64).clip(0, 1)
    return np.concatenate([1 - wide, wide], -1) if kind == "classification" and wide.shape[-1] == 1 else wide


def compute_best_scores(detections: Sequence[Sequence[Detection]], classes: int) -> Float64:
    """Return the score of each class's best object in each image, or 0 if the image has no object of that class."""
    scores = np.zeros((len(detections), classes))
    for row, found in zip(scores, detections, strict=True):
        for one in found:
            row[one.label] = max(row[one.label], one.score)
    return scores


def _format_detection(labels: Sequence[str], detection: Detection) -> dict[str, Any]:
    """Return a detection as it appears in an answer: its label's name, its score and its box."""
    _, score, *box = detection.row()
    return {"label": labels[detection.label], "score": score, "box": box}
