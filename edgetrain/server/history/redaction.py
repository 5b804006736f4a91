"""Remove from a private run what its epsilon does not cover, before a route or a report sees it (ADR 25).

A run with privacy for clients has two epsilons, for two audiences. The first holds for people who do not know which
clients were drawn. That is every caller of the API, who may see a round's metrics and its privacy loss. The second also
holds for those who know it. They are the readers of a report, who may also see who was drawn, and the work and time
that follow from it.

A client is *drawn* if it is selected for a round. Whether it then sent an update stays hidden from both audiences. A
`RoundSummary` is a round's results. `RoundFacts` adds its work and costs, and `RunFacts` is everything that a report
shows. A `DataIndex` describes the run's data set.

There are two kinds of privacy. "Private" here means the setting `privacy`, which protects whole clients.
`example_privacy` (DP-SGD) protects single examples, and hides less (`_without_checksums`). `is_protected` covers both.
Runs with neither pass unchanged.
"""

from dataclasses import replace
from typing import Final

from edgetrain.contracts import ClientKind, DataIndex, RowResult, RunRecord
from edgetrain.contracts.metrics import main_metric
from edgetrain.contracts.single_examples import drop_examples
from edgetrain.federated.privacy.conditions import list_run_conditions
from edgetrain.federated.privacy.origins import has_public_test
from edgetrain.server.history.facts import Participation, RoundFacts, RunFacts
from edgetrain.server.history.rounds import RoundSummary

#: The placeholder for a hidden id or key.
LEFT_OUT: Final = "left-out"
#: The entries of `DataIndex.source` that may be shown, because they are options of the import. The others are checksums
#: and names of files.
OPTIONS: Final = frozenset(
    {"kind", "split", "clients", "alpha", "seed", "writers", "scenes", "dataset", "hold_out", "client_column"}
    | {"options"}
)


def expected_updates(run: RunRecord) -> dict[ClientKind, int]:
    """Return the numbers of clients that a run's input asks for.

    In a private round they replace all counts of clients and updates.
    """
    run_input = run.input
    # `devices` is the number of remote clients. In a run with sites, they are the sites.
    expected: dict[ClientKind, int] = {
        "lambda": run_input.functions,
        "site" if run_input.sites else "device": run_input.devices,
    }
    return {kind: count for kind, count in expected.items() if count}


def redact_summary(run: RunRecord, summary: RoundSummary) -> RoundSummary:
    """Return what anyone may see of a round.

    Of a private round that is only its epsilon, its metrics and its calibration; StartRun has checked that those come
    from a source that may be published. The new summary names what it keeps, so a field that is added later is hidden
    by default.
    """
    if not _is_private(run, summary):
        return summary
    return RoundSummary(
        number=summary.number,
        updates=expected_updates(run),
        metrics=summary.metrics,
        metrics_deviation=summary.metrics_deviation,
        private_results=summary.private_results,
        epsilon=summary.epsilon,
        model_privacy=summary.model_privacy,
    )


def public_result(run: RunRecord, summary: RoundSummary) -> RowResult:
    """Return the main metric of a round, among those that anyone may see."""
    metrics = redact_summary(run, summary).metrics
    name = main_metric(metrics)
    return RowResult(round=summary.number, metric=name, value=metrics.get(name))


def redact_round(run: RunRecord, facts: RoundFacts) -> RoundFacts:
    """Return what a report may show of a round. A private one looks as if each drawn client had sent an update."""
    if not _is_private(run, facts):
        return facts
    # The inner call resets every field of the summary to what anyone may see. The outer one restores what a report's
    # readers may see in addition, and hides the counts that would show how many updates have arrived.
    return replace(
        replace(facts, **vars(redact_summary(run, facts))),
        seconds=facts.seconds,
        spread=facts.spread,
        personal_spread=facts.personal_spread,
        reported=facts.reported,
        accepted=facts.clients,
        update_bytes=None,
        tiles=1,
    )


def redact_run(facts: RunFacts) -> RunFacts:
    """Return the facts that a report may show.

    Those of a private run say who was drawn, and nothing else about single clients.
    """
    # This field is set in a run with privacy for single examples.
    if facts.record.example_uses is not None:
        return _without_checksums(facts)
    if not facts.is_private:
        return facts
    model = facts.rounds[-1].model_privacy if facts.rounds else None
    return replace(
        facts,
        cause=redact_cause(facts.record, facts.cause),
        record=redact_record(facts.record),
        data=_redact_index(facts.data),
        rounds=tuple(redact_round(facts.record, round_) for round_ in facts.rounds),
        # The round in progress would show which clients have sent their updates so far.
        open_round=None,
        participation={client: Participation(drawn=taken.drawn) for client, taken in facts.participation.items()},
        # This is the checksum of the last round's `closed.json`, which lists the updates.
        head_sha256=None,
        # These are the conditions under which the epsilon holds, which the report has to state.
        conditions=list_run_conditions(facts.record, model, facts.data),
    )


def redact_cause(run: RunRecord, cause: str | None) -> str | None:
    """Return the message of a run's error for the API and for reports.

    A private run's message is replaced, because it may reveal something that epsilon does not cover.
    """
    if not cause or run.input.privacy is None:
        return cause
    return f"the message may be about a client's data; the operator finds it with: edgetrain runs show {run.run_id}"


def redact_record(run: RunRecord) -> RunRecord:
    """Return a run's record. With differential privacy it lacks the data's id, which is a checksum of the data."""
    hidden = {"dataset_id": LEFT_OUT, "index_key": LEFT_OUT, "known_tests": None}
    return run.model_copy(update=hidden) if run.is_protected else run


def _is_private(run: RunRecord, summary: RoundSummary) -> bool:
    """Return whether a round has privacy for whole clients, by the run's input or by the round's own epsilon."""
    return run.input.privacy is not None or summary.is_private


def _without_checksums(facts: RunFacts) -> RunFacts:
    """Return the facts of a run with `example_privacy`, without anything that depends on a single example.

    The clients' numbers of examples are public in such a run. A checksum of the data is not: it would confirm a guess
    about an example.
    """
    source = {name: value for name, value in facts.data.source.items() if name in OPTIONS}
    return replace(
        facts,
        record=redact_record(facts.record),
        data=drop_examples(facts.data).model_copy(
            update={"dataset_id": LEFT_OUT, "source": source, "examples_per_label": ()}
        ),
        head_sha256=None,
        conditions=list_run_conditions(facts.record, None, None),
    )


def _redact_index(index: DataIndex) -> DataIndex:
    """Return an index with only the clients' names, the import's options, and the test set if that is public."""
    # The result is still a `DataIndex`, so hidden values get placeholders: zeros for a checksum, and 1 for a count.
    nothing = {"key": LEFT_OUT, "sha256": "0" * 64}
    is_public = has_public_test(index)
    return DataIndex(
        task=index.task,
        dataset_id=LEFT_OUT,
        clients=tuple(client.model_copy(update={**nothing, "num_examples": 1}) for client in index.clients),
        test=index.test if is_public else index.test.model_copy(update={**nothing, "size": 0}),
        test_examples=index.test_examples if is_public else 1,
        source={name: value for name, value in index.source.items() if name in OPTIONS},
    )
