"""The live version after promotions, rollbacks and deployments."""

import pytest

from edgetrain import keys
from edgetrain.errors import PromotionFailed
from localcloud.tests.helpers.waiting import LONG_PAUSE, eventually
from tests.helpers.cloud.served import under_load
from tests.helpers.cloud.shell import Shell


@pytest.fixture(autouse=True)
def first_day(served):
    yield
    served.promote(1)
    served.forget_promotions()


@pytest.fixture(scope="module")
def second(served):
    """Publish version 2, which reports more detections because its minimum score is lower."""
    return served.publish(2, lambda described: described.update(min_score=0.1))


def replace_everything(number: int):
    """Replace Model and EndpointConfig, as a new image or another first model does."""

    def change(resources):
        for resource in resources.values():
            if resource["Type"] == "AWS::SageMaker::Model":
                resource["Properties"]["PrimaryContainer"]["Environment"]["DEPLOYMENT"] = str(number)
            if resource["Type"] == "AWS::SageMaker::EndpointConfig":
                (variant,) = resource["Properties"]["ProductionVariants"]
                variant["ServerlessConfig"]["MemorySizeInMB"] = {1: 1024, 2: 2048}[number]

    return change


def test_no_deployment_brings_an_older_model_back(served, second, photograph):
    assert served.invoke(photograph)["version"] == "1"
    assert served.promote(2).previous is None
    response = served.invoke(photograph)
    assert response["version"] == "2"
    assert len(response["prediction"]) > 1
    for number in (1, 2):
        configs = {
            config["EndpointConfigName"] for config in served.sagemaker.list_endpoint_configs()["EndpointConfigs"]
        }
        assert served.deploy(replace_everything(number)) == "UPDATE_COMPLETE"
        current = served.sagemaker.describe_endpoint(EndpointName=served.endpoint)["EndpointConfigName"]
        assert current not in configs, "the deployment has replaced the containers"
        assert served.invoke(photograph)["version"] == "2"
    assert served.promote(1).previous == 2
    response = served.invoke(photograph)
    assert (response["version"], len(response["prediction"])) == ("1", 1)


def test_requests_during_a_promotion_are_all_answered(served, second, photograph):
    with under_load(served, photograph) as load:
        served.promote(2)
    assert load.errors == []
    assert load.versions[0] == "1"
    assert load.versions[-1] == "2"
    assert set(load.versions) == {"1", "2"}


def test_a_version_that_does_not_come_up_changes_nothing(served, second, photograph):
    served.promote(2)
    served.publish(3, lambda described: described.update(task=7))
    before = served.models.get(keys.served_pointer("objects"))
    with under_load(served, photograph) as load, pytest.raises(PromotionFailed, match=r"detector\.json"):
        served.promote(3)
    assert load.errors == []
    assert set(load.versions) == {"2"}
    assert served.models.get(keys.served_pointer("objects")) == before
    assert served.invoke(photograph)["version"] == "2"


def test_the_command(cloud, api):
    """This uses the whole application, where version 1 is already live."""
    result = Shell(cloud.data_dir).json("models", "promote", "objects", "--version", "1")
    assert (result["task"], result["version"], result["previous_version"]) == ("objects", 1, None)
    status = cloud.connection.client("sagemaker").describe_endpoint(EndpointName=result["endpoint"])
    assert status["EndpointStatus"] == "InService"
    assert "-v1-" not in status["EndpointConfigName"], "no container is replaced"


def test_the_route(api):
    """Its state machine finishes the promotion with the deployed role."""
    operator = {"Authorization": f"Bearer {api.token_of(api.new_client('edgetrain/release'))}"}
    sagemaker = api.cloud.connection.client("sagemaker")
    endpoint = api.outputs.endpoints["objects"]
    before = sagemaker.describe_endpoint(EndpointName=endpoint)["EndpointConfigName"]
    name = api.request("POST", "/models/objects/promotions", json={"version": 1}, headers=operator).json()["id"]

    def state():
        return api.request("GET", f"/models/objects/promotions/{name}", headers=operator).json()

    eventually(lambda: state()["status"] != "RUNNING", "the promotion ends", pause=LONG_PAUSE)
    assert (state()["status"], state()["error"]) == ("SUCCEEDED", None)
    assert sagemaker.describe_endpoint(EndpointName=endpoint)["EndpointConfigName"] == before
    models = {model["task"]: model for model in api.request("GET", "/models", headers=operator).json()["models"]}
    assert models["objects"]["endpoint"]["version"] == 1
