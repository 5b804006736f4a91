"""Read how a version has done in use, for its page in the console and for `models show`.

There are two series: judgements of drift, which compare the counts that devices and endpoints share with the version's
reference histograms, and evaluations on labelled examples.

Each entry of a series is a *point*. Its source is one line of a chart: for drift its `place`, devices or the endpoint,
and for an evaluation `tested_by`, which says who holds the test examples. The store lists points in the order of time.
"""

from collections.abc import Callable, Sequence

from edgetrain import keys, limits
from edgetrain.contracts import Manifest
from edgetrain.contracts.drift import EMPTY_REFERENCE, DriftPoint, EvaluationPoint, Monitoring
from edgetrain.federated.fleet.drift import measure_change
from edgetrain.server.state.fleet.monitoring import MonitoringStore


def read_monitoring(store: MonitoringStore, manifest: Manifest) -> Monitoring:
    """Return a version's judgements and evaluations, with the latest ones in words."""
    drift = store.list_drift(manifest.task, manifest.version)
    evaluations = store.list_evaluations(manifest.task, manifest.version)
    # A later point replaces an earlier one in each dictionary, which leaves the latest of each source.
    latest: list[DriftPoint | EvaluationPoint] = [
        *{point.place: point for point in drift}.values(),
        *{point.tested_by: point for point in evaluations}.values(),
    ]
    # The first ten characters of a time in ISO 8601 are its date.
    sentences = [f"{point.at[:10]}: {point.summary}" for point in latest]
    if not drift:
        sentences.append("No device or endpoint has shared a day's counts yet.")
    # A version whose training data were not described has a placeholder as this file, which its size shows.
    has_reference = any(
        file.name == keys.REFERENCE_FILE and file.size > len(EMPTY_REFERENCE) for file in manifest.files
    )
    if not has_reference:
        sentences.append("The version has no reference histograms: each device's first days take their place.")
    return Monitoring(
        has_reference=has_reference,
        summary=" ".join(sentences),
        # Drift is ranked by the size of its change. Evaluations have no rank, so only an alarm makes one worse.
        drift=_thin_points(drift, lambda point: point.place, lambda point: measure_change(point.drift)),
        evaluations=_thin_points(evaluations, lambda point: point.tested_by, lambda _: 0),
    )


def _thin_points[Point: DriftPoint | EvaluationPoint](
    points: Sequence[Point], name_line: Callable[[Point], str], rank: Callable[[Point], float]
) -> tuple[Point, ...]:
    """Return all points, or if they are too many for a chart, each line's latest one and its worst of each day.

    `name_line` returns the chart's line that a point belongs to. An alarming point is worse than any other, and
    otherwise the one with the higher `rank` is.
    """
    if len(points) <= limits.MAX_CHART_POINTS:
        return tuple(points)
    # The worst come last, so they replace the others under each key of line and day.
    ranked = sorted(enumerate(points), key=lambda numbered: (numbered[1].is_alarming, rank(numbered[1])))
    worst = {(name_line(point), point.at[:10]): index for index, point in ranked}
    latest = {name_line(point): index for index, point in enumerate(points)}
    return tuple(points[index] for index in sorted({*worst.values(), *latest.values()}))
