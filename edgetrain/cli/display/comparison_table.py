"""Format the result of `edgetrain compare` as a Markdown table, for the terminal and for a file.

The table has a row for each *way* in which the model was trained: centrally, centrally with a larger batch, and
federated.

*Owners* are the clients that hold the data. The two columns of megabytes show how much they send and receive.
"""

from typing import TYPE_CHECKING, Final

from edgetrain.cli.display import scores

if TYPE_CHECKING:
    from edgetrain.documents.comparison import ComparisonDocument, WayDocument

#: Marks the column of `HEADER` that gets the name of the comparison's metric.
SCORE: Final = "score"
HEADER: Final = (
    "",
    "batch",
    "learning rate",
    "epochs",
    SCORE,
    "seconds",
    "MB from owners",
    "MB to owners",
    "dollars",
)
MEGABYTE: Final = 1_000_000


def name_of(way: "WayDocument", times: int) -> str:
    """Return the displayed name of a way. The large batch is `times` as large as the usual one."""
    return {"central": "central", "large_batch": f"central, {times} x the batch", "federated": "federated"}[way.way]


def markdown(document: "ComparisonDocument") -> str:
    """Return the comparison as a summary, a table and notes."""
    generated = " generated" if document.generated else ""
    header = tuple(document.metric if name == SCORE else name for name in HEADER)
    rows = [header, ("---", *("---:" for _ in HEADER[1:])), *(_format_cells(way, document) for way in document.ways)]
    lines = [
        f"Task {document.task}, model {document.model} ({document.parameters:,} parameters): "
        f"{document.examples:,}{generated} examples of {document.clients} clients, "
        f"{document.test_examples:,} test examples. Federated: {_describe_federation(document)}.",
        "",
        *("| " + " | ".join(row) + " |" for row in _pad_rows(rows)),
        "",
        (
            f"Cost: list prices in {document.prices_region}, {document.prices_date}; "
            f"central training on {document.instance}."
        ),
    ]
    broken = [f"{name_of(way, document.times)} failed: {way.error}" for way in document.ways if way.error]
    return "\n".join([*lines, *broken]) + "\n"


def _describe_federation(document: "ComparisonDocument") -> str:
    local = "" if document.local_epochs is None else f", {document.local_epochs} local epochs"
    return (
        f"{document.rounds} rounds of {document.clients_per_round} clients{local}, {document.strategy.name}, "
        f"seed {document.seed} (run {document.run_id})"
    )


def _format_cells(way: "WayDocument", document: "ComparisonDocument") -> tuple[str, ...]:
    return (
        name_of(way, document.times),
        str(way.batch_size),
        f"{way.learning_rate:g}",
        f"{way.epochs:.1f}",
        "" if way.score is None else scores.shown(document.metric, way.score),
        f"{way.seconds:.1f}",
        f"{way.bytes_from_owners / MEGABYTE:,.1f}",
        f"{way.bytes_to_owners / MEGABYTE:,.1f}",
        f"{way.dollars:.4f}",
    )


def _pad_rows(rows: list[tuple[str, ...]]) -> list[tuple[str, ...]]:
    """Pad cells to the width of their column, with text on the left and numbers on the right."""
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    padded = []
    for name, *numbers in rows:
        # The row below the header is filled with dashes, as Markdown needs it.
        cells = [name.ljust(widths[0], "-" if name == "---" else " ")]
        for number, width in zip(numbers, widths[1:], strict=True):
            cells.append(number.rjust(width, "-" if number.startswith("--") else " "))
        padded.append(tuple(cells))
    return padded
