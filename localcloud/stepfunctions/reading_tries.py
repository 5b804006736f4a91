"""Read the `Retry` and `Catch` of a state in a Step Functions definition.

`Fields` wraps one JSON object of the definition, and never raises. `wrong` and `required` record problems, so that all
of them can be reported together, and `done` records one for each field that was not read. A reader such as `whole` (an
integer) returns None if its field is missing or invalid. The results here are meaningful only if no problem was
recorded.
"""

from localcloud import limits
from localcloud.stepfunctions.definition import Catcher, Retrier
from localcloud.stepfunctions.failures import ALL
from localcloud.stepfunctions.reading import Fields


def read_retriers(fields: Fields) -> tuple[Retrier, ...]:
    """Return the entries of `Retry`."""
    entries = fields.elements("Retry")
    return tuple(_retrier(entry, last=entry is entries[-1]) for entry in entries)


def _retrier(fields: Fields, *, last: bool) -> Retrier:
    errors = _errors(fields, last=last)
    interval = fields.whole("IntervalSeconds", least=1)
    # The upper bound is not a duration here. It is the one that integers without their own limit get, too.
    rate = fields.number("BackoffRate", least=1.0, most=float(limits.STATE_SECONDS))
    attempts = fields.whole("MaxAttempts")
    # AWS's maximum, which is 366 days.
    longest = fields.whole("MaxDelaySeconds", least=1, most=31_622_400)
    # The interval is 1 second by default.
    if longest is not None and longest <= (interval or 1):
        fields.wrong("MaxDelaySeconds", "Expected more than IntervalSeconds")
    jitter = fields.raw("JitterStrategy", "NONE")
    if jitter not in ("NONE", "FULL"):
        fields.wrong("JitterStrategy", "Expected NONE or FULL")
    fields.done()
    # The defaults are those of the States Language.
    return Retrier(
        errors=errors,
        interval=1 if interval is None else interval,
        rate=2.0 if rate is None else rate,
        attempts=3 if attempts is None else attempts,
        longest=longest,
        jitter=jitter == "FULL",
    )


def read_catchers(fields: Fields) -> tuple[Catcher, ...]:
    """Return the entries of `Catch`."""
    entries = fields.elements("Catch")
    return tuple(_catcher(entry, last=entry is entries[-1]) for entry in entries)


def _catcher(fields: Fields, *, last: bool) -> Catcher:
    errors = _errors(fields, last=last)
    fields.required("Next")
    catcher = Catcher(errors=errors, next=fields.text("Next") or "", result_path=fields.reference_path("ResultPath"))
    fields.done()
    return catcher


def _errors(fields: Fields, *, last: bool) -> tuple[str, ...]:
    """Return the names in `ErrorEquals`. `last` says whether this is the last entry of its `Retry` or `Catch`."""
    fields.required("ErrorEquals")
    names = fields.raw("ErrorEquals", [])
    if not isinstance(names, list) or not names or not all(isinstance(name, str) for name in names):
        fields.wrong("ErrorEquals", "Expected a non-empty array of strings")
        return ()
    if ALL in names and (len(names) > 1 or not last):
        fields.wrong("ErrorEquals", f"{ALL} must appear alone and in the last entry")
    return tuple(names)
