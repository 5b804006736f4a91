"""The keeper as a Lambda function: from its golden event to a sum, with a private key that KMS encrypts."""

import base64
import io
import json
from pathlib import Path
from typing import Any

import boto3
import numpy as np
import pytest

from edgetrain.common.p256 import new_key, private_pem, read_private
from edgetrain.contracts import SeedsQuestion, SumQuestion
from edgetrain.deployment.handlers.keeper_entry import QUESTION, deployed_keeper, serve_keeper
from edgetrain.errors import MasksRefused, TransientError
from edgetrain.federated.masking.keeper import Keeper
from edgetrain.federated.masking.seeds import encode_context, seal_seed
from edgetrain.federated.masking.streams import expand_seed
from edgetrain.server.state.mask_keeper import DeployedKeeper, KeptAnswers, read_private_key
from edgetrain.storage.rows import TableRows
from tests.helpers.fakes.api import FakeContext
from tests.helpers.fakes.aws import fake_aws
from tests.helpers.fakes.contributions import create_state_table

EVENT = json.loads((Path(__file__).parents[3] / "events" / "keeper" / "keep_masks.json").read_text())


class Functions:
    """A Lambda client for only the keeper's function."""

    def __init__(self, handler):
        self.handler = handler

    def invoke(self, *, FunctionName: str, Payload: str) -> dict[str, Any]:  # noqa: N803
        assert FunctionName == "keeper"
        try:
            answer = self.handler(json.loads(Payload), FakeContext())
            failed = {}
        except Exception as error:
            answer = {"errorType": type(error).__name__, "errorMessage": str(error)}
            failed = {"FunctionError": "Unhandled"}
        return {"Payload": io.BytesIO(json.dumps(answer).encode()), **failed}


@pytest.fixture(scope="module")
def rows():
    with fake_aws(), pytest.MonkeyPatch.context() as patch:
        for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"):
            patch.setenv(name, "x")
        dynamodb = boto3.client("dynamodb", "eu-central-1")
        create_state_table(dynamodb, "keeper")
        yield TableRows(dynamodb, "keeper")


@pytest.fixture(scope="module")
def key(rows):
    kms = boto3.client("kms", "eu-central-1")
    name = kms.create_key()["KeyMetadata"]["KeyId"]
    first, second = (read_private_key(rows, kms, name, private_pem(new_key())) for _ in range(2))
    assert first == second, "the keeper keeps the first one"
    return read_private(first)


@pytest.fixture
def keeper(rows, key) -> DeployedKeeper:
    return DeployedKeeper(Functions(serve_keeper(lambda: Keeper(key, KeptAnswers(rows)))), "keeper")  # type: ignore[arg-type]


def question(keeper: DeployedKeeper, *clients: str, **changed: Any) -> SumQuestion:
    asked = SumQuestion(**{**EVENT, **changed, "seeds": {}})
    seeds = {
        client: seal_seed(
            client.encode() * 32,
            keeper.terms().key,
            encode_context(asked, asked.run_id, asked.round, client, asked.masked_bytes, None),
        )
        for client in clients
    }
    return asked.model_copy(update={"seeds": seeds})


def test_the_golden_event_is_a_question():
    assert QUESTION.validate_python(EVENT).model_dump(mode="json") == EVENT


def test_a_sum_comes_back_whole_and_in_no_log(keeper, caplog):
    asked = question(keeper, "a", "b", count=5)
    total = sum(expand_seed(client * 32, 0, 5, 6) for client in (b"a", b"b")) & np.uint64(2**48 - 1)
    answer = keeper.masks(asked)
    assert answer == b"".join(int(number).to_bytes(6, "little") for number in total)
    assert keeper.masks(asked) == answer
    result = [vars(record) for record in caplog.records if record.message == "asked"]
    assert [(line["question"], line["clients"]) for line in result[-2:]] == [("sum", 2)] * 2
    assert not any(secret in str(result) for secret in (base64.b64encode(answer).decode(), *asked.seeds.values()))


def test_a_refusal_is_permanent_and_other_failures_may_be_retried(keeper):
    keeper.masks(question(keeper, "a", "b", run_id="other"))
    with pytest.raises(MasksRefused, match="was already summed for other clients"):
        keeper.masks(question(keeper, "a", "b", "c", run_id="other"))
    with pytest.raises(TransientError, match="the mask keeper failed: ValidationError"):
        keeper.masks(question(keeper, "a", "b").model_copy(update={"first": -1}))


def test_it_names_the_client_with_an_invalid_seed(keeper):
    asked = question(keeper, "a", "b")
    seeds = {**asked.seeds, "b": asked.seeds["a"]}
    given = {name: getattr(asked, name) for name in ("run_id", "round", "nonce", "fewest")}
    assert keeper.unreadable(SeedsQuestion(**given, seeds=seeds)) == ("b",)


def test_the_function_names_and_enforces_the_smallest_cohort_of_its_stack(rows, key, monkeypatch):
    monkeypatch.setattr(
        "edgetrain.deployment.handlers.keeper_entry.client", lambda service, _: boto3.client(service, "eu-central-1")
    )
    (made,) = boto3.client("kms", "eu-central-1").list_keys()["Keys"]
    environment = {"KEEPER_TABLE": "keeper", "KEEPER_KEY": made["KeyId"], "KEEPER_MIN_CLIENTS": "3"}
    keeper = DeployedKeeper(Functions(serve_keeper(deployed_keeper(environment))), "keeper")  # type: ignore[arg-type]
    assert (keeper.terms().fewest, keeper.terms().version) == (3, 2)
    with pytest.raises(MasksRefused, match="expected at least 3"):
        keeper.masks(question(keeper, "a", "b", run_id="few"))
