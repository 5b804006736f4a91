"""Modules that function processes of the embedded cloud share."""

import importlib

from edgetrain.contracts import Contract
from edgetrain.deployment.handlers import descriptions, preloaded
from edgetrain.deployment.process import settings


def test_a_function_reads_no_description_of_the_usual_services(monkeypatch):
    assert preloaded.__name__ in settings().preloaded
    monkeypatch.setattr(descriptions.DESCRIPTIONS, "file_loader", None)
    session = descriptions.new_session()
    session.set_credentials("id", "key")
    for service in preloaded.USUAL:
        client = session.create_client(service, region_name="eu-central-1")
        assert client.meta.service_model.service_name == service


def test_a_function_builds_no_contract():
    class Unused(Contract):
        pass

    importlib.reload(preloaded)
    assert Unused.__pydantic_complete__
