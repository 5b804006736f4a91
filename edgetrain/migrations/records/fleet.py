"""Read the roll-outs and the invitations of release 0.8 and before."""

from typing import Any, Final

#: A roll-out had a list of versions for each thing that a device may lack. Its name -> the features that these require.
VERSION_LISTS: Final = {
    "not_detectors": ("any_model",),
    "onnx_models": ("onnxruntime",),
    "learner_models": ("learner_linear", "learner_trees"),
    "text_models": ("text_columns",),
    "averaging_models": ("average_boxes",),
    "many_object_models": ("many_objects",),
    "threshold_models": ("thresholds",),
    "shaped_models": ("shaped_numbers",),
}
#: The first character of an invitation's code -> whether the mask keeper is in the operator's account.
KEEPER_MARKS: Final = {"0": True, "1": False}


def read_rollout_requires(row: Any) -> Any:
    """Return a roll-out with `requires` in place of its lists of versions."""
    if not isinstance(row, dict) or row.keys().isdisjoint({*VERSION_LISTS, "input_kinds"}):
        return row
    row = dict(row)
    requires: dict[int, set[str]] = {}
    for name, features in VERSION_LISTS.items():
        for version in row.pop(name, None) or ():
            requires.setdefault(version, set()).update(features)
    # These pairs had the name of a kind of input, or a feature of its settings.
    for version, name in row.pop("input_kinds", None) or ():
        requires.setdefault(version, set()).add(f"input_{name}" if name in ("logs", "audio") else name)
    return row | {"requires": {version: tuple(sorted(features)) for version, features in requires.items()}}


def read_invitation(invitation: Any) -> Any:
    """Return an invitation with `keeper_is_operators`, which used to be a mark in its code."""
    if not isinstance(invitation, dict) or "keeper_is_operators" in invitation:
        return invitation
    return invitation | {"keeper_is_operators": KEEPER_MARKS.get(str(invitation.get("code"))[:1])}
