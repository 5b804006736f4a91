"""Reduce the facts of a private run to those that its second epsilon covers, before any section of a report sees them."""

from dataclasses import replace
from typing import Final

from edgetrain.contracts import DataIndex
from edgetrain.federated.privacy.conditions import conditions_of_run
from edgetrain.federated.privacy.origins import has_public_test
from edgetrain.reporting.facts import Participation, RoundFacts, RunFacts

LEFT_OUT: Final = "left-out"
#: Entries of a data set's source that are options of its import. The others are checksums and names of files.
OPTIONS: Final = frozenset(
    {"kind", "split", "clients", "alpha", "seed", "writers", "scenes", "dataset", "hold_out", "client_column"}
)


def covered(facts: RunFacts) -> RunFacts:
    """Return the facts that a report may show. Those of a private run say who was drawn, and nothing else about single clients."""
    if facts.record.example_uses is not None:
        return _without_checksums(facts)
    if not facts.is_private:
        return facts
    model = facts.rounds[-1].model_privacy if facts.rounds else None
    return replace(
        facts,
        cause=facts.cause
        and f"the message may be about a client's data; the operator finds it with: edgetrain runs show {facts.run_id}",
        record=facts.record.model_copy(update={"dataset_id": LEFT_OUT, "index_key": LEFT_OUT}),
        data=_index(facts.data),
        rounds=tuple(map(covered_round, facts.rounds)),
        open_round=None,
        participation={client: Participation(drawn=taken.drawn) for client, taken in facts.participation.items()},
        head_sha256=None,
        conditions=conditions_of_run(facts.record, model, facts.data),
    )


def _without_checksums(facts: RunFacts) -> RunFacts:
    """Return the facts of a run with `example_privacy`. Its counts are public, but a checksum of the data would confirm a guess."""
    source = {name: value for name, value in facts.data.source.items() if name in OPTIONS}
    return replace(
        facts,
        record=facts.record.model_copy(update={"dataset_id": LEFT_OUT, "index_key": LEFT_OUT}),
        data=facts.data.model_copy(update={"dataset_id": LEFT_OUT, "source": source, "examples_per_label": ()}),
        head_sha256=None,
        conditions=conditions_of_run(facts.record, None, None),
    )


def covered_round(facts: RoundFacts) -> RoundFacts:
    """Return a private round as if each drawn client had sent an update."""
    return replace(facts, accepted=facts.clients, refused=(), examples=0, train_loss=None, update_bytes=None, tiles=1)


def _index(index: DataIndex) -> DataIndex:
    """Return the clients' names and the import's options, and the test set if it is public."""
    nothing, is_public = {"key": LEFT_OUT, "sha256": "0" * 64}, has_public_test(index)
    return DataIndex(
        task=index.task,
        dataset_id=LEFT_OUT,
        clients=tuple(client.model_copy(update={**nothing, "num_examples": 1}) for client in index.clients),
        test=index.test if is_public else index.test.model_copy(update={**nothing, "size": 0}),
        test_examples=index.test_examples if is_public else 1,
        source={name: value for name, value in index.source.items() if name in OPTIONS},
    )
