"""In-memory runs of the toy task with the real steps."""

from edgetrain.contracts import PublishModelRequest, WriteReportRequest
from edgetrain.server.rounds.publish_model import publish_model
from edgetrain.server.rounds.write_report import write_report
from tests.helpers.rounds.federation import ARN, RUN, Federation, put_data, put_program


def made() -> Federation:
    federation = Federation()
    put_data(federation.stores, clients=10)
    put_program(federation.stores)
    return federation


def publish(federation: Federation) -> None:
    publish_model(federation.stores, PublishModelRequest(run_id=RUN), clock=federation.clock)


def written(federation: Federation, name: str = RUN) -> str:
    """Return the page that WriteReport writes."""
    reply = write_report(federation.stores, WriteReportRequest(execution_arn=ARN + name, input={"run_id": RUN}))
    assert reply.key is not None
    return federation.runs.get(reply.key).decode()
