"""Describe who can learn from a model that was trained on protected data, once it is promoted or rolled out.

These sentences name the model's *audience*, those who can query it or read its weights, and the epsilon that limits
what they learn. Promotions, roll-outs and the API's list of versions show them to the operator.

A version's `Manifest` lists its files, and its `lineage` says how it was made.
A *condition* is one of the things that an epsilon has to cover,
such as the metrics. A *machine user* is a script's account, whose *scopes* say which routes it may call.

This module does not import NumPy.
"""

from edgetrain import keys
from edgetrain.contracts import Manifest
from edgetrain.federated.privacy.conditions import describe_example_epsilon, list_version_conditions


def describe_api_audience(manifest: Manifest, *, names_sites: bool = True) -> str | None:
    """Return who can query a live version and with which epsilon, if it comes from sites or from a private run.

    Returns None for any other version. Pass `names_sites=False` for a reader who may not learn the sites' names.
    """
    # A detector is either trained by a user's own code, which records a minimum score, or has a detector's file.
    is_detector = manifest.lineage.min_score is not None or any(
        file.name == keys.DETECTOR_FILE for file in manifest.files
    )
    scopes = "predict, detect" if is_detector else "predict"
    who = f"every signed-in person and every machine user with the scope {scopes} or admin"
    return _describe_disclosure(manifest, f"While it is live, {who} can query it.", names_sites=names_sites)


def describe_device_audience(manifest: Manifest) -> str | None:
    """Return who gets a rolled-out version's weights and with which epsilon, if it is from sites or a private run."""
    return _describe_disclosure(
        manifest, "Devices get the whole model: whoever has one can read its weights, and query it."
    )


def _describe_disclosure(manifest: Manifest, audience: str, *, names_sites: bool = True) -> str | None:
    """Return sentences on a version's training, `audience` and epsilon, if it is from sites or a private run."""
    lineage = manifest.lineage
    # Only the version of a private run has conditions.
    conditions = list_version_conditions(manifest)
    sites = ", ".join(lineage.sites)
    if not sites and not conditions:
        return None
    if not sites:
        origin = "comes from a private run"
    elif names_sites:
        origin = f"was trained at the sites {sites}"
    else:
        origin = "was trained at sites"
    if lineage.for_examples is not None:
        bound = f"It has {describe_example_epsilon(*lineage.for_examples)}, however often it is queried."
    elif lineage.for_clients is not None:
        epsilon, delta = lineage.for_clients
        unit = "site" if sites else "client"
        bound = f"It has epsilon {epsilon:.3g} per {unit} at delta {delta:g}, however often it is queried."
    else:
        bound = "It has no epsilon, so its answers may reveal something about the training data."
    doubts = [condition.why for condition in conditions if condition.state != "holds"]
    return " ".join([f"Version {manifest.version} {origin}.", audience, bound, *doubts])
