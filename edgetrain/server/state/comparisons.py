"""Keep the results of two versions on the same examples, so that later promotions and roll-outs compare them alike."""

from collections.abc import Callable

from edgetrain import keys
from edgetrain.contracts import Manifest
from edgetrain.contracts.verdicts import Comparison, MeasuredPair
from edgetrain.errors import ObjectNotFound
from edgetrain.models.evaluation.comparison import compare_metrics, compare_versions, explain_published_chance
from edgetrain.models.evaluation.threshold_changes import add_threshold_change
from edgetrain.server.state.version_interfaces import find_change
from edgetrain.storage.base import ObjectStore, parse_record


def record_comparison(models: ObjectStore, task: str, pair: MeasuredPair) -> None:
    """Store the results of two versions, unless this pair already has some."""
    # `pair.metrics` is keyed by version, so unpacking it gives the two version numbers.
    models.put_once(keys.version_comparison(task, *pair.metrics), pair.model_dump_json().encode())


def read_comparison(get: Callable[[str], bytes], new: Manifest, old: Manifest) -> Comparison:
    """Compare two versions by their stored results on the same examples, or else by their published metrics.

    `get` returns the bytes stored at a key of ModelsBucket. The result also says whether the interface (the inputs and
    classes on which callers depend) or the decision thresholds differ.
    """
    change = find_change(get, new, old)
    # The key is the same for either order of the versions.
    key = keys.version_comparison(new.task, new.version, old.version)
    try:
        pair = parse_record(get(key), key, MeasuredPair)
    except ObjectNotFound:
        return add_threshold_change(compare_versions(new, old, change), new, old)
    of_new = pair.metrics[new.version]
    of_old = pair.metrics[old.version]
    # A stored caveat about chance is about the later version, too. If both sentences are the same, one is shown.
    later, earlier = (new, old) if new.version > old.version else (old, new)
    chance = explain_published_chance(later, pair.metrics[later.version], pair.metrics[earlier.version], pair.margin)
    found = compare_metrics(
        new.version, of_new, old.version, of_old, is_same_data=True, caveats=pair.caveats, chance=chance
    )
    return add_threshold_change(found.model_copy(update={"interface_change": change}), new, old)
