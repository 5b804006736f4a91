"""Read and write format 1 of `task.json`, which releases up to 0.8 have stored.

Their devices and sites refuse unknown fields. So format 1 leaves out defaults, and *stows* newer fields in the free
dictionary `preprocessing`. A stored program keeps that format, and so do its versions, so that a fleet of 0.8 can go on
with them. The settings within a `task.json`, such as `client`, leave out what is switched off for the same reason.
"""

from typing import Any, Final

Json = dict[str, Any]

#: What `Trees()` and `Windows()` meant in format 1, where that differs from today.
FIRST_TREES: Final = {"version": 1}
FIRST_WINDOWS: Final = {"label_at": "mean", "has_short_dates": False, "version": 1}
#: All settings of `Windows` that format 1 leaves out if they have these values.
_OMITTED_OF_WINDOWS: Final = FIRST_WINDOWS | {
    "sensors": [],
    "sensor_column": "sensor",
    "slow_channels": {},
    "ahead": 0,
    "has_calendar": False,
    "series_columns": [],
    "zones": [],
    "steps": None,
    "working_days": [],
    "is_total": False,
}
#: Field of `input_spec` -> its key in `preprocessing`.
_INPUT_KEYS: Final = {
    "columns": "table_columns",
    "kind": "edgetrain_input",
    "range": "x_range",
    "from_arrays": "from_arrays",
    "label_column": "table_label_column",
    "names": "input_names",
}
_AVERAGE_BOXES: Final = "average_boxes"
#: The stowed fields of the spec, of its `run_defaults`, and of their `dp_sgd`. Their keys have the prefix `_STOWED`.
_STOWED: Final = "edgetrain_"
_OF_SPEC: Final = ("label_scale", "heads", "thresholds", "non_negative")
_OF_DEFAULTS: Final = ("fedsgd", "dp_sgd")
_OF_DP_SGD: Final = ("label_free_from",)
#: The fields that format 1 leaves out if they are empty.
_OMITTED: Final = (
    *("statistics", "constrained", "noise", "features", "constants", "plan", "run_defaults", "training_defaults"),
    *("weighted", "masked", "class_weight", "trainer", "learner"),
)


def read_task_spec(stored: Any) -> Any:
    """Return a parsed `task.json` with today's fields. It keeps its `format`. Invalid parts are left to the caller."""
    if not isinstance(stored, dict) or not isinstance(stored.get("preprocessing"), dict):
        return stored
    entries = dict(stored["preprocessing"])
    if stored.get("format") != 1:
        if stored.get("thresholds"):
            entries.pop(_STOWED + "thresholds", None)
        return stored | {"preprocessing": entries}

    def unstow(names: tuple[str, ...]) -> Json:
        return {name: entries.pop(_STOWED + name) for name in names if _STOWED + name in entries}

    spec = stored | unstow((*_OF_SPEC, "plan"))
    if isinstance(defaults := spec.get("run_defaults"), dict):
        spec["run_defaults"] = defaults = defaults | unstow(_OF_DEFAULTS)
        if isinstance(defaults.get("dp_sgd"), dict):
            defaults["dp_sgd"] = defaults["dp_sgd"] | unstow(_OF_DP_SGD)
    if described := {name: entries.pop(key) for name, key in _INPUT_KEYS.items() if key in entries}:
        spec["input_spec"] = described
    if entries.get(_AVERAGE_BOXES) is True:
        spec["averages_boxes"] = entries.pop(_AVERAGE_BOXES)
    return spec | {"preprocessing": entries}


def write_task_spec(fields: Json) -> Json:
    """Return a spec's fields as its `format` has them."""
    if "preprocessing" not in fields or "format" not in fields:  # the caller has asked for only some fields
        return fields
    spec = dict(fields)
    entries = spec["preprocessing"] = dict(spec["preprocessing"])
    if spec["format"] != 1:
        # The manual of 0.8 tells users' programs to read the thresholds here.
        if spec.get("thresholds"):
            entries[_STOWED + "thresholds"] = spec["thresholds"]
        return spec

    def stow(source: Json, names: tuple[str, ...]) -> None:
        entries.update({_STOWED + name: value for name in names if (value := source.pop(name, None))})

    described = spec.pop("input_spec")
    if described["kind"] is not None and described["kind"].get("kind") == "logs":
        described = described | {"kind": _strip(described["kind"], _OMITTED_OF_WINDOWS)}
    entries |= {key: described[name] for name, key in _INPUT_KEYS.items() if described[name]}
    if spec.pop("averages_boxes"):
        entries[_AVERAGE_BOXES] = True
    stow(spec, _OF_SPEC)
    defaults = spec["run_defaults"] or {}
    stow(defaults.get("dp_sgd") or {}, _OF_DP_SGD)
    stow(defaults, _OF_DEFAULTS)
    if any("cell" in step or "gradient_scale" in step for step in spec["plan"]):
        stow(spec, ("plan",))
    if spec["kind"] == "classification" or spec["loss"] == "centres":
        del spec["kind"]
    return {name: value for name, value in spec.items() if value or name not in _OMITTED}


def read_input_kind(entry: Json) -> Json:
    """Return the settings of a kind of input with those that format 1 has left out, also in an `onnx.json`."""
    return _fill(entry, _OMITTED_OF_WINDOWS) if entry.get("kind") == "logs" else entry


def read_learner_settings(name: object, settings: Json) -> Json:
    """Return a learner's settings, in a `task.json` or a round's terms, with the version of trees that name none."""
    return _fill(settings, FIRST_TREES) if name == "trees" else settings


def write_learner_settings(name: str, settings: Json) -> Json:
    """Leave out version 1 of trees, because clients of 0.8 take any stated version for a later one."""
    return _strip(settings, FIRST_TREES) if name == "trees" else settings


def _fill(settings: Json, omitted: Json) -> Json:
    return settings | {name: value for name, value in omitted.items() if name not in settings}


def _strip(settings: Json, omitted: Json) -> Json:
    return {name: value for name, value in settings.items() if name not in omitted or value != omitted[name]}
