"""Add up what was irregular in the recordings of one prediction.

A *recording* is a log or a sound, which is cut into *windows* of fixed length, each of which is one input of the model.
Its reader yields them in batches, with notes on what was irregular.
"""

from collections.abc import Iterable, Iterator
from dataclasses import replace

from edgetrain.common.text.remarks import Remarks
from edgetrain.inputs.encoders import EncodedInputs
from edgetrain.inputs.examples import NoWindow
from edgetrain.notes import find_note


class RecordingNotes:
    """Adds up the notes on several recordings, so that each kind of irregularity is reported once.

    `remarks` has each count with its files. `first_refusal` says why the first skipped recording has no window.
    """

    def __init__(self) -> None:
        self.remarks = Remarks()
        self.first_refusal: NoWindow | None = None

    def watch(self, batches: Iterable[EncodedInputs], file: str) -> Iterator[EncodedInputs]:
        """Yield a file's batches without the notes that are added up.

        A recording without a window is skipped, as in training.
        """
        try:
            for batch in batches:
                others = []
                for note in batch.notes:
                    # `spans` are the windows' places in their recording, and are empty for other inputs. A note with
                    # the code `irregularity` has what was irregular as `subject`, and its count as `amount`.
                    if batch.spans and (found := find_note(note, "irregularity")):
                        self.remarks.add(found.subject, file, found.amount)
                    else:
                        others.append(note)
                yield replace(batch, notes=tuple(others))
        except NoWindow as refusal:
            self.first_refusal = self.first_refusal or refusal
            # Unlike `add`, `name` lists the file under the sentence without a count.
            self.remarks.name("Skipped, because they have no whole window", file)
