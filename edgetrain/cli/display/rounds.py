"""Describe the finished rounds of a run: each as a line or as a row of a table, with remarks below them.

Following a run, `edgetrain runs show` and simulations share these functions, so that a round reads the same everywhere.

A round's *score* is the one metric that is shown in addition to the loss. `client_means` names the metrics that are
means of the clients' values, and `metrics_deviation` is the standard deviation of the noise in the metrics, if they
have any. A client's *personal* or *own* model is one that a personalised run adapts to that client.
"""

from collections.abc import Sequence
from typing import TYPE_CHECKING

from edgetrain.cli import console
from edgetrain.cli.display import scores
from edgetrain.federated.fleet.turnout import describe_missing
from edgetrain.runs.shown_rounds import is_round_shown

if TYPE_CHECKING:
    from edgetrain.documents.runs import RoundDocument


def shows_round(number: int, rounds: int | None) -> bool:
    """Return whether a round is printed. With `--verbose` all are, and otherwise at most ten of the `rounds`."""
    return console.IS_VERBOSE.get() or is_round_shown(number, rounds)


def line_of(round_: "RoundDocument", rounds: int | None) -> str:
    """Describe a finished round in one line. `rounds` is the run's number of rounds, if it is known."""
    from edgetrain.contracts.metrics import means_words

    heading = f"round {round_.round}" if rounds is None else f"round {round_.round}/{rounds}"
    trained = len(round_.updates)
    wanted = count_wanted(round_)
    lacks_devices = wanted > trained + len(round_.refused)
    parts = [
        f"{trained} of {wanted} trained" if lacks_devices else f"{trained} trained",
        f"{len(round_.refused)} refused",
        f"{round_.examples:,} examples",
    ]
    shown_metrics = []
    if round_.loss is not None:
        parts.append(f"loss {scores.decimal(round_.loss)}")
        shown_metrics.append("loss")
    if (score := score_of(round_)) is not None:
        name, value = score
        parts.append(f"{name} {scores.shown(name, value, round_.metrics_deviation)}")
        shown_metrics.append(name)
    parts[-1] += means_words(shown_metrics, round_.client_means)
    if (personal := personal_score(round_)) is not None:
        name, personal_mean, _ = personal
        parts.append(f"own models {scores.shown(name, personal_mean)}")
    parts.append(f"{round_.seconds:.1f} s")
    return f"{heading}: {', '.join(parts)}"


def columns_of(rounds: "Sequence[RoundDocument]") -> tuple[str, ...]:
    """Return the headings of a table of finished rounds, with the name of the task's score if any round has one."""
    names = [score[0] for round_ in rounds if (score := score_of(round_))]
    return ("round", "trained", "refused", "examples", "loss", *names[:1], "seconds")


def cells_of(round_: "RoundDocument", columns: "Sequence[str]") -> tuple[str, ...]:
    """Return the cells of a finished round, for a table with the headings of `columns_of`."""
    score = score_of(round_)
    cells = (
        str(round_.round),
        f"{len(round_.updates)}/{count_wanted(round_)}",
        str(len(round_.refused)),
        f"{round_.examples:,}",
        "" if round_.loss is None else scores.decimal(round_.loss),
        scores.shown(*score, round_.metrics_deviation) if score else "",
    )
    # The cell of the score is dropped if the table has no column for it.
    return (*cells[: len(columns) - 1], f"{round_.seconds:.1f}")


def count_wanted(round_: "RoundDocument") -> int:
    """Return the number of a round's clients: accepted, refused, and devices that were wanted but did not come."""
    from edgetrain.contracts.rounds import is_remote

    kinds = [update.kind for update in round_.updates] + [refusal.kind for refusal in round_.refused]
    # Clients that Lambda functions train are not remote, and do not count towards `devices_wanted`.
    absent_devices = max(0, round_.devices_wanted - sum(map(is_remote, kinds)))
    return len(kinds) + absent_devices


def score_of(round_: "RoundDocument") -> tuple[str, float] | None:
    """Return the name and the value of a round's main metric besides the loss, or None if it has no other."""
    from edgetrain.contracts.metrics import main_metric

    names = [name for name in round_.metrics if name != "loss"]
    if not names:
        return None
    name = main_metric(names)
    return name, round_.metrics[name]


def personal_score(round_: "RoundDocument") -> tuple[str, float, float] | None:
    """Compare the clients' personal models with the global one, on the clients' own test sets.

    Returns:
        The name of the main metric, its mean for the personal models, and its mean for the global model. None if the
            round has not measured both.
    """
    from edgetrain.contracts.metrics import main_metric

    names = [name for name in round_.personal_metrics if name in round_.client_metrics]
    if not names:
        return None
    name = main_metric(names)
    return name, round_.personal_metrics[name].mean, round_.client_metrics[name].mean


def means_remarks(rounds: "Sequence[RoundDocument]") -> list[str]:
    """Return a line that names the table's columns that are means over clients, or no line if none are."""
    from edgetrain.contracts.metrics import means_words

    means = [name for name in columns_of(rounds) if any(name in round_.client_means for round_ in rounds)]
    return [", ".join(means) + means_words(means, means)] if means else []


def absence_remarks(rounds: "Sequence[RoundDocument]") -> list[str]:
    """Return a line that names the devices which have missed any of these rounds, if there are some."""
    names = sorted({name for round_ in rounds for name in round_.missing_devices})
    return [describe_missing(names)] if names else []


def metrics_remarks(rounds: "Sequence[RoundDocument]") -> list[str]:
    """Return what is missing from the metrics that sites or devices have reported for these rounds."""
    return [remark for round_ in rounds if round_.reported is not None for remark in round_.reported.remarks()]
