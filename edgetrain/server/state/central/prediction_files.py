"""The objects of a file that is sent for predictions, in RunsBucket.

They exist only while it is answered. Each sender has a separate prefix, so nobody can name another one's file.
"""

import json
from dataclasses import dataclass
from typing import Any, BinaryIO

from edgetrain import keys
from edgetrain.contracts.prediction_files import FileJob, FileRefusal
from edgetrain.errors import InputInvalid, ObjectNotFound
from edgetrain.storage.base import ObjectStore, find_record, write_record


@dataclass(frozen=True)
class PredictionFile:
    """The file `name` of a `sender`, who is identified by a digest."""

    runs: ObjectStore
    sender: str
    name: str

    def add_piece(self, offset: int, piece: bytes) -> None:
        """Store the bytes that begin at `offset`. A repeated piece changes nothing."""
        self.runs.put_once(self._key(f"pieces/{offset}"), piece)

    def move_pieces(self, size: int, target: BinaryIO) -> None:
        """Write the file's `size` bytes, and delete its pieces. Raise `InputInvalid` if one is missing."""
        offset = 0
        try:
            while offset < size:
                offset += target.write(self.runs.get(self._key(f"pieces/{offset}")))
        except ObjectNotFound:
            raise InputInvalid(f"the piece at offset {offset} is missing: send the pieces in their order") from None
        finally:
            self._delete("pieces/")

    def add_job(self, job: FileJob) -> None:
        """Record that the last piece has arrived."""
        write_record(self.runs, self._key("job.json"), job)

    def find_job(self) -> FileJob | None:
        """Return the file's job, or None before its last piece and after its deletion."""
        return find_record(self.runs, self._key("job.json"), FileJob)

    def claim(self) -> bool:
        """Mark the job as begun, and return whether this call was the first to do so."""
        return self.runs.put_once(self._key("begun"), b"").created

    def has_begun(self) -> bool:
        """Return whether the job was claimed."""
        return self.runs.find(self._key("begun")) is not None

    def add_answers(self, part: int, answers: bytes) -> None:
        """Store a part of the answers, which is `FileAnswers` in JSON."""
        self.runs.put_once(self._key(f"answers/{part}.json"), answers)

    def find_answers(self, part: int) -> bytes | None:
        """Return a part of the answers, or None if it does not exist yet."""
        try:
            return self.runs.get(self._key(f"answers/{part}.json"))
        except ObjectNotFound:
            return None

    def refuse(self, refusal: FileRefusal) -> None:
        """Store the reason for a refusal, and delete the answers so far."""
        write_record(self.runs, self._key("refusal.json"), refusal)
        self._delete("answers/")

    def find_refusal(self) -> FileRefusal | None:
        """Return the reason why the file gets no answers, if there is one."""
        return find_record(self.runs, self._key("refusal.json"), FileRefusal)

    def delete(self) -> None:
        """Delete everything, so that it cannot be recovered."""
        self._delete("")

    def _delete(self, prefix: str) -> None:
        self.runs.delete([*self.runs.versions(self._key(prefix))])

    def _key(self, rest: str) -> str:
        return keys.prediction_file(self.sender, self.name) + rest


def start_answering(lambda_client: Any, function: str, file: PredictionFile) -> None:
    """Invoke the `function` that answers a file, without waiting for it."""
    event = json.dumps({"sender": file.sender, "file": file.name})
    lambda_client.invoke(FunctionName=function, InvocationType="Event", Payload=event)
