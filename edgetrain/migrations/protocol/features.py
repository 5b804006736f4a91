"""Translate what a client says about itself into today's list of features (`federated/protocol/features.py`).

Release 0.8 named its features for training in the parameter `features`, those for predicting in a header each, and at a
site only the optional ones. Its manual shows all this, so other people's clients may do the same.

Clients of 0.8 refuse a message with an unknown field. That is why `optional` and `exclude_if` leave a newer field out
of a message while it has its default, and why work that sets such a field has to require a feature.
"""

import re
from collections.abc import Collection, Mapping
from typing import Any, Final

from edgetrain import __version__
from edgetrain.contracts import Masks, RoundTerms

#: The header in which a client lists its features, separated by commas.
FEATURES_HEADER: Final = "X-Features"
#: The header of a refusal that has the deployment's release. Release 0.8 did not send it.
RELEASE_HEADER: Final = "X-Edgetrain"
#: The first release whose devices get work.
MIN_RELEASE: Final = (0, 8)
#: Among a device's features, this marks one whose release is before that.
OUTDATED: Final = "outdated"
#: Among a client's features, this marks one that has listed them. Any other would refuse a ticket's field `requires`.
HAS_LIST: Final = "requires"
#: A header of 0.8 -> its value, and the features for which it stands.
HEADERS: Final = {
    "X-Models": ("any", ("any_model",)),
    "X-Runtimes": ("onnx", ("onnxruntime",)),
    "X-Learners": ("any", ("learner_linear", "learner_trees")),
    "X-Columns": ("text", ("text_columns",)),
    "X-Boxes": ("averaged", ("average_boxes",)),
    "X-Decisions": ("thresholds", ("thresholds",)),
    "X-Numbers": ("shaped", ("shaped_numbers",)),
}
#: This header listed kinds of input, and the features of their settings.
INPUTS_HEADER: Final = "X-Inputs"
INPUT_KINDS: Final = ("tables", "arrays", "images", "logs", "audio")
#: The features of a program that lists none. A web page has none then, because the first one ignored unknown fields.
UNLISTED: Final = ("local_statistics", "masks", "privacy")
#: The features that every site has, but did not list.
OF_EVERY_SITE: Final = ("masks_2", HAS_LIST)


def read_features(headers: Mapping[str, str], parameter: str | None = None) -> frozenset[str]:
    """Return the features of a device or a browser.

    Args:
        headers: those of its request, with names in lower case.
        parameter: the request's `features`, if it has any.
    """
    lists = [text for text in (parameter, headers.get(FEATURES_HEADER.lower())) if text is not None]
    features = {HAS_LIST, *_split(",".join(lists))} if lists else set(() if "origin" in headers else UNLISTED)
    for header, (value, names) in HEADERS.items():
        if headers.get(header.lower()) == value:
            features.update(names)
    for name in _split(headers.get(INPUTS_HEADER.lower(), "")):
        features.add(name_input(name))
    agent = headers.get("user-agent", "")
    if agent.startswith("edgetrain/") and _is_before(agent.removeprefix("edgetrain/"), MIN_RELEASE):
        features.add(OUTDATED)
    return frozenset(features)


def read_site_features(headers: Mapping[str, str]) -> frozenset[str]:
    """Return the features of a site.

    No site is outdated: one in an AWS account runs the code with which its owner has deployed it, from release 0.3 on.
    Each checks a ticket's `requires` itself, refuses what it lacks, and asks its owner in the audit log to upgrade.
    """
    return frozenset({*_split(headers.get(FEATURES_HEADER.lower(), "")), *OF_EVERY_SITE})


def name_input(name: str) -> str:
    """Return the feature for an entry of `X-Inputs`."""
    return f"input_{name}" if name in INPUT_KINDS else name


def adapt_terms(terms: RoundTerms, features: Collection[str]) -> dict[str, Any]:
    """Return the fields of a round's terms in the form that a client with these features accepts."""
    adapted = terms.terms()
    if isinstance(terms.masks, Masks) and "masks_2" not in features:
        adapted["masks"] = terms.masks.model_copy(update={"version": 1})
    if "thresholds" not in features:
        adapted["thresholds"] = None
    return adapted


def explain_outdated_deployment(code: str, headers: Mapping[str, str]) -> str | None:
    """Return the true reason for a refusal with this code, if it comes from a deployment that is behind this client.

    Such a deployment refuses new fields, and does not read the client's features, so its own words would mislead.
    """
    if code not in ("body_invalid", "not_rolled_out", "upgrade_needed"):
        return None
    release = headers.get(RELEASE_HEADER.lower())
    if release is not None and not _is_before(release, _parse_release(__version__)):
        return None
    return (
        f"the deployment runs an earlier release than this client's Edgetrain {__version__}: "
        "its operator has to upgrade it first"
    )


def _split(names: str) -> list[str]:
    return [name.strip() for name in names.split(",") if name.strip()]


def _parse_release(text: str) -> tuple[int, ...]:
    """Return the first two numbers of a release, or none if the text does not begin with them."""
    match = re.match(r"([0-9]{1,4})\.([0-9]{1,4})", text)
    return () if match is None else (int(match[1]), int(match[2]))


def _is_before(text: str, release: tuple[int, ...]) -> bool:
    return () < _parse_release(text) < release
