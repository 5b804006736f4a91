"""The mask keeper of secure aggregation (`edgetrain.federated.masking.keeper`) as a Lambda function.

Each client derives its mask from a random *seed*, which it encrypts for the keeper. The keeper never sees an update,
and reveals only the sum of several clients' masks.

The functions of a run invoke it with one of three questions: for its *terms* (its public key and the fewest clients of
a sum), for the clients whose seeds it cannot decrypt, or for the sum of a cohort's masks. Its answers are never logged.
"""

import base64
import os
from collections.abc import Callable, Mapping
from functools import cache
from typing import Any

from pydantic import TypeAdapter

from edgetrain.aws.telemetry import Measures
from edgetrain.common.p256 import new_key, private_pem, read_private
from edgetrain.contracts import MIN_MASKED, KeeperQuestion, KeyQuestion, SeedsQuestion
from edgetrain.deployment.handlers.lambda_runtime import PATIENT, Handler, Telemetry, client, named
from edgetrain.federated.masking.asking import MaskKeeper
from edgetrain.federated.masking.keeper import Keeper
from edgetrain.server.state.mask_keeper import MASKS, UNREADABLE, KeptAnswers, read_private_key
from edgetrain.storage.rows import TableRows

QUESTION: TypeAdapter[KeeperQuestion] = TypeAdapter(KeeperQuestion)


def deployed_keeper(environment: Mapping[str, str] = os.environ) -> Callable[[], Keeper]:
    """Return a function that creates the keeper on its first call, with its key from KMS and its table.

    The environment is read at once, so that a missing variable fails the cold start.
    """
    # The keeper's table has its private key, encrypted with the KMS key `key_id`. `PATIENT` are the options of AWS
    # clients for functions whose work may take minutes.
    table, key_id = named(environment, "KEEPER_TABLE", "KEEPER_KEY")
    rows = TableRows(client("dynamodb", PATIENT), table)
    kms = client("kms", PATIENT)
    min_clients = int(environment.get("KEEPER_MIN_CLIENTS", MIN_MASKED))

    @cache
    def keeper() -> Keeper:
        # The new key is used only if the table has none yet. Otherwise KMS decrypts the stored one.
        key = read_private(read_private_key(rows, kms, key_id, private_pem(new_key())))
        # `KeptAnswers` records the answered rounds. Two sums over different clients of one round could be subtracted.
        return Keeper(key, KeptAnswers(rows), min_clients)

    return keeper


def serve_keeper(keeper: Callable[[], MaskKeeper]) -> Handler:
    """Return the Lambda handler of a keeper, which is created at the first question."""
    # The keeper adds no metrics of its own to these `Measures`.
    telemetry = Telemetry(Measures())

    def answer(event: dict[str, Any]) -> dict[str, Any]:
        question = QUESTION.validate_python(event)
        clients = 0 if isinstance(question, KeyQuestion) else len(question.seeds)
        telemetry.logger.info("asked", extra={"question": question.question, "clients": clients})
        if isinstance(question, KeyQuestion):
            return keeper().terms().model_dump()
        if isinstance(question, SeedsQuestion):
            return {UNREADABLE: keeper().unreadable(question)}
        return {MASKS: base64.b64encode(keeper().masks(question)).decode()}

    return telemetry.observed(answer)
