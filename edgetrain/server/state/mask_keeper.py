"""The two sides of the mask keeper on AWS: how a round calls it, and what it stores.

In secure aggregation, clients mask their updates and encrypt the masks' seeds for the keeper, which reveals only the
sum of a round's masks. `DeployedKeeper` is the caller's side. `read_private_key` and `KeptAnswers` are used by the
keeper's own function, for its key and for the rounds that it has answered.
"""

import base64
import json
from typing import TYPE_CHECKING, Any, Final, cast

from edgetrain.aws import row_keys
from edgetrain.contracts import (
    AnsweredRound,
    Contract,
    KeeperTerms,
    KeyQuestion,
    MaskedRound,
    SeedsQuestion,
    SumQuestion,
)
from edgetrain.errors import MasksRefused, TransientError
from edgetrain.storage.failures import translated
from edgetrain.storage.rows import TableRows

if TYPE_CHECKING:
    from mypy_boto3_lambda import LambdaClient

#: The keys of the JSON with which the keeper's function answers a `SeedsQuestion` and a `SumQuestion`.
UNREADABLE = "unreadable"
MASKS = "masks"


class DeployedKeeper:
    """`MaskKeeper` as a Lambda function, in this account or in another one."""

    def __init__(self, client: "LambdaClient", function: str) -> None:
        self._client = client
        self._function = function

    @property
    def account(self) -> str | None:
        """Return the account of the function; None if it is not named by its ARN."""
        return self._function.split(":")[4] if self._function.startswith("arn:") else None

    def terms(self) -> KeeperTerms:
        """Return the keeper's public key, and the fewest clients whose sum it reveals."""
        return KeeperTerms.model_validate(self._ask(KeyQuestion()))

    def unreadable(self, question: SeedsQuestion) -> tuple[str, ...]:
        """Return the clients whose seeds the keeper cannot decrypt."""
        return tuple(self._ask(question)[UNREADABLE])

    def masks(self, question: SumQuestion) -> bytes:
        """Return the part of the sum of the clients' masks that the question asks for."""
        return base64.b64decode(self._ask(question)[MASKS])

    def _ask(self, question: Contract) -> dict[str, Any]:
        """Invoke the keeper's function, and return its answer.

        If the function raises, Lambda returns the error's class name and message, from which the error is made again.
        """
        # `translated` turns AWS's errors into ours, such as throttling into a `TransientError`.
        with translated("the mask keeper"):
            reply = self._client.invoke(FunctionName=self._function, Payload=question.model_dump_json())
            answer = json.loads(reply["Payload"].read())
        if "FunctionError" not in reply:
            return cast("dict[str, Any]", answer)
        kind = answer.get("errorType")
        message = answer.get("errorMessage")
        if kind == MasksRefused.__name__:
            raise MasksRefused(message)
        # Only a refusal is final. Any other failure of the function may pass with a retry.
        raise TransientError(f"the mask keeper failed: {kind}: {message}")


class SealedKey(Contract):
    """The keeper's private key, encrypted by its key in KMS, in base64."""

    ciphertext: str


#: The encryption context of the ciphertext in KMS.
PURPOSE: Final = {"purpose": "edgetrain mask keeper"}


def read_private_key(rows: TableRows, kms: Any, key_id: str, fresh: bytes) -> bytes:
    """Return the keeper's private key, in PEM.

    `fresh` is a newly generated key, which is stored and used only if the table has none yet. The table has the key
    encrypted with the KMS key `key_id`. KMS decrypts it only for the keeper's role.
    """
    partition, sort = row_keys.KEEPER_KEY
    with translated("the mask keeper's key"):
        row = rows.get(partition, sort, SealedKey)
        if row is None:
            sealed = kms.encrypt(KeyId=key_id, Plaintext=fresh, EncryptionContext=PURPOSE)["CiphertextBlob"]
            row = SealedKey(ciphertext=base64.b64encode(sealed).decode())
            if not rows.add(partition, sort, row):  # another process was faster, so its key is used
                row = rows.get(partition, sort, SealedKey) or row
        opened = kms.decrypt(KeyId=key_id, CiphertextBlob=base64.b64decode(row.ciphertext), EncryptionContext=PURPOSE)
    return bytes(opened["Plaintext"])


class KeptAnswers:
    """`AnsweredRounds` in the keeper's own table."""

    def __init__(self, rows: TableRows) -> None:
        self._rows = rows

    def claim(self, question: MaskedRound, row: AnsweredRound) -> bool:
        """Record that a round is answered, and return False if it already has another `row`.

        `question` only identifies the round. `row` has the hash of what was asked, so the same question may be
        repeated. One about other clients must be refused, because the difference of two sums could reveal a single
        mask.
        """
        partition, sort = row_keys.keeper_round(question.nonce, question.run_id, question.round)
        return self._rows.claim(partition, sort, row)
