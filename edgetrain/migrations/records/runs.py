"""Turn the stored records of runs and central trainings into today's shape.

A run's records form a chain of hashes over their stored bytes, so none is rewritten. Each function here gets a parsed
record from its contract, and returns anything that it does not recognise unchanged, for the contract to refuse.

`run.json` has the format of the whole run. Releases up to 0.8 wrote none, which is format 1. The rounds' records need
no reader: what they lack has a default. Their fields stay out of the JSON while they have that default, because devices
and sites of 0.8 get parts of them, and refuse fields that they do not know.
"""

from typing import Any, Final

from edgetrain.errors import DataInvalid
from edgetrain.migrations.records.wordings import anonymize_earlier_audience

RUN_FORMAT: Final = 2
#: The default of `round_timeout_seconds` up to release 0.3. Since then it grows with the round.
FIXED_TIMEOUT_SECONDS: Final = 600


def read_run(record: Any) -> Any:
    """Return `run.json` in the format `RUN_FORMAT`.

    Raises:
        DataInvalid: it has a later format.
    """
    match record:
        case {"format": int(number)} if number > RUN_FORMAT:
            release = record.get("code_version")
            raise DataInvalid(
                f"Edgetrain {release} has started run {record.get('run_id')!r} in the format {number}, "
                f"and this release reads up to {RUN_FORMAT}: install and deploy {release} or later"
            )
        case {"input": dict()} if "format" not in record:
            return _fill_first_format(record) | record
    return record


def _fill_first_format(record: dict[str, Any]) -> dict[str, Any]:
    """Return what a record of format 1 means by the fields that it may lack."""
    run_input = record["input"]
    has_privacy = run_input.get("privacy") is not None
    # Release 0.2 recorded no origins. It treated an absent client as the neighbour in adaptive clipping.
    is_of_0_2 = has_privacy and "origins" not in record
    is_reported = record.get("devices_report") or (run_input.get("sites") and not has_privacy)
    has_fixed_timeout = run_input.get("round_timeout_seconds") == FIXED_TIMEOUT_SECONDS
    return {
        "format": RUN_FORMAT,
        # Release 0.1 did not count the clients of the data.
        "clients": None,
        "count_sensitivity": 0.5 if is_of_0_2 else 1.0,
        "counts_device_rounds": not is_of_0_2,
        # Release 0.6 grew trees without a minimum.
        "min_group": 1 if "learner" in record else 0,
        # Release 0.3 did not list them. All that a trainer's clients reported was averaged.
        "client_means": "all" if "trainer" in record and is_reported else (),
        "frozen_defaults": ("round_timeout_seconds",) if has_fixed_timeout else (),
    }


def read_share(share: Any) -> Any:
    """Return a run's share of a privacy budget. Release 0.2 did not store which kinds of client had trained."""
    return {"clients": "unknown"} | share if isinstance(share, dict) else share


def read_run_promotion(promotion: Any) -> Any:
    """Return the outcome of a run's `promote`. Up to release 0.7, its audience had no form without sites' names."""
    match promotion:
        case {"audience": str(audience)} if (anonymous := anonymize_earlier_audience(audience)) != audience:
            return promotion | {"anonymous_audience": promotion.get("anonymous_audience") or anonymous}
    return promotion


def read_trained_model(trained: Any) -> Any:
    """Return the manifest of a job's output. Up to release 0.7, it had a self-test that was made of a test image."""
    return _drop(trained, "golden")


def read_scored_model(scored: Any) -> Any:
    """Return a training's scores. Up to release 0.3, they had the first test images, whose errors were not counted."""
    match scored:
        case {"pictures": [dict(first), *_]} if first.get("missed") is None:
            return scored | {"image_choice": "first"}
    return scored


def read_promotion(promotion: Any) -> Any:
    """Return a training's `promotion.json`. Up to release 0.3, it named a new configuration of the endpoint."""
    return _drop(promotion, "config")


def _drop(record: Any, name: str) -> Any:
    return {field: value for field, value in record.items() if field != name} if isinstance(record, dict) else record
