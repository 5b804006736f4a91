"""Read the test set of an index that `DataIndex.without_tests` has restricted, and name its rows as they are stored."""

from edgetrain.contracts import FileEntry
from edgetrain.contracts.assessment import Assessment
from edgetrain.contracts.central import ScoredModel
from edgetrain.contracts.datasets import SelectedRows
from edgetrain.contracts.results import RunQuality


def keep_selected(examples: bytes, file: FileEntry) -> bytes:
    """Return the content of a file of examples with only the rows that its entry selects."""
    if not isinstance(file, SelectedRows):
        return examples
    # Imported here, so that steps which read no examples start without NumPy.
    from edgetrain.federated import weights

    return weights.encode({name: array[[*file.rows]] for name, array in weights.decode_as_views(examples).items()})


def renumber_worst[Results: (RunQuality, ScoredModel)](results: Results, test: FileEntry) -> Results:
    """Return results whose worst examples have their rows in the stored test set, from which reports read them."""
    if not isinstance(test, SelectedRows) or results.images_of != "test":
        return results
    quality = results.quality
    if isinstance(quality, Assessment):
        worst = tuple(one.model_copy(update={"row": test.rows[one.row]}) for one in quality.worst)
        quality = quality.model_copy(update={"worst": worst})
    images = tuple(one.model_copy(update={"row": test.rows[one.row]}) for one in results.pictures)
    return results.model_copy(update={"quality": quality, "pictures": images})
