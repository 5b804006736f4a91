"""Group refused clients by cause."""

from edgetrain.contracts import Refusal
from edgetrain.federated.refusal_groups import group_by_cause


def refusal(client: str, error: str, message: str) -> Refusal:
    return Refusal(run_id="run", round=1, client=client, error=error, message=message)


def test_the_most_frequent_cause_comes_first_with_its_count() -> None:
    refused = [
        refusal("a", "TrainingFailed", "DataInvalid: a.safetensors is damaged"),
        refusal("b", "UpdateNormExceeded", "the norm is 12"),
        refusal("c", "TrainingFailed", "MemoryError: too large"),
        refusal("d", "UpdateNormExceeded", "the norm is 13"),
    ]
    assert [str(cause) for cause in group_by_cause(refused)] == [
        "2 clients refused, UpdateNormExceeded: the norm is 12 (b, d)",
        "1 client refused, TrainingFailed: DataInvalid: a.safetensors is damaged (a)",
        "1 client refused, TrainingFailed: MemoryError: too large (c)",
    ]
    assert group_by_cause([]) == []
