"""A site with `instance_type` does its work in SageMaker jobs, behind the same walls as its function."""

import json
from dataclasses import dataclass
from typing import Any

import pytest

from edgetrain import keys
from edgetrain.cloud.accounts import start_account
from edgetrain.cloud.connection import Connection
from edgetrain.cloud.outputs import stack_outputs
from edgetrain.deployment.naming import SITE_OUTPUT_PREFIX, SITE_STACK
from edgetrain.documents.sites import LogEntry
from edgetrain.sdk.sites.owner import Site, open_site
from localcloud.tests.helpers.waiting import eventually
from tests.helpers.cloud.digit_sites import FILE, TASK, invited, store_digits
from tests.helpers.cloud.player import PATIENCE_SECONDS, Player
from tests.helpers.cloud.session import Cloud

NAME = "jobs"
ACCOUNT = "121234345656"
REGION = "eu-north-1"
BUCKET = "ward-jobs"
#: An update names its run. The two ids have the same length, so that nothing else moves.
IN_FUNCTION = "site-lambda"
IN_JOB = "site-in-job"
WAIT_SECONDS = 7_200
SECRET = "patient-4711"


@dataclass(frozen=True)
class Owned:
    """A site that has played one run in its function, and one in jobs."""

    player: Player
    site: Site
    owner: Connection

    def output(self, name: str) -> str:
        return stack_outputs(self.owner, SITE_STACK)[SITE_OUTPUT_PREFIX + name]

    def play(self, run_id: str) -> str:
        """Return the status of a run of one round, once the site has nothing left to do."""
        ended = self.player.play(run_id, rounds=1, sites=[NAME], device_wait_seconds=WAIT_SECONDS)
        running = {"stateMachineArn": self.output("StateMachine"), "statusFilter": "RUNNING"}
        steps = self.owner.client("stepfunctions")
        eventually(lambda: not steps.list_executions(**running)["executions"], "the site is idle", PATIENCE_SECONDS)
        return ended.status

    def entries(self, run_id: str) -> list[LogEntry]:
        return [one for one in self.site.log().entries if one.record.about and one.record.about.run_id == run_id]

    def update(self, run_id: str) -> bytes:
        """Return the update that the operator has got."""
        return self.player.federation.runs.get(keys.update(run_id, 1, NAME))

    def jobs(self, run_id: str) -> list[dict[str, Any]]:
        """Return the descriptions of a run's jobs, the oldest first."""
        sagemaker = self.owner.client("sagemaker")
        listed = sagemaker.list_training_jobs(SortOrder="Ascending")["TrainingJobSummaries"]
        jobs = [sagemaker.describe_training_job(TrainingJobName=job["TrainingJobName"]) for job in listed]
        attempts = {entry.record.about.attempt for entry in self.entries(run_id) if entry.record.about}
        return [job for job in jobs if job["HyperParameters"]["attempt"] in attempts]


@pytest.fixture(scope="module")
def owned(cloud: Cloud, tmp_path_factory: pytest.TempPathFactory) -> Owned:
    player = Player.with_program(cloud)
    owner = start_account(cloud.data_dir, ACCOUNT, region=REGION)
    alone = {
        "min_sites = 2": "min_sites = 1",
        "mask_keeper =": "# mask_keeper =",
        "\nmin_steps": '\norder = "seed"\nmin_steps',
    }
    file = invited(cloud.connection, NAME, ACCOUNT, store_digits(owner, BUCKET), tmp_path_factory.mktemp("site"), alone)
    for run_id, settings in ((IN_FUNCTION, ""), (IN_JOB, 'instance_type = "ml.m5.large"\ndisk_mb = 50_000\n')):
        file.write_text(settings + file.read_text())
        site = open_site(file, data_dir=cloud.data_dir, progress=False)
        site.deploy()
        site.join()
        found = Owned(player, site, owner)
        assert found.play(run_id) == "SUCCEEDED", found.entries(run_id)
    return found


def test_a_job_gives_the_same_update_as_the_function(owned: Owned) -> None:
    assert owned.jobs(IN_FUNCTION) == []
    steps = [(job["HyperParameters"]["step"], job["TrainingJobStatus"]) for job in owned.jobs(IN_JOB)]
    assert steps == [("work", "Completed"), ("work", "Completed"), ("compare", "Completed")]
    assert owned.update(IN_JOB).replace(IN_JOB.encode(), IN_FUNCTION.encode()) == owned.update(IN_FUNCTION)


def test_a_job_compares_the_models_as_the_function_does(owned: Owned) -> None:
    function, job = (owned.entries(run_id)[-1].comparison for run_id in (IN_FUNCTION, IN_JOB))
    assert function is not None
    assert job == function.model_copy(update={"run_id": IN_JOB})


def test_a_job_has_the_tickets_time_and_the_policys_machine(owned: Owned) -> None:
    job = owned.jobs(IN_JOB)[0]
    assert job["StoppingCondition"]["MaxRuntimeInSeconds"] == pytest.approx(WAIT_SECONDS, rel=0.1)
    assert job["ResourceConfig"] == {"InstanceCount": 1, "InstanceType": "ml.m5.large", "VolumeSizeInGB": 49}


def test_bad_data_end_in_a_code_and_only_the_owners_notes_say_more(owned: Owned) -> None:
    s3 = owned.owner.client("s3")
    key = f"{TASK}/{SECRET}-{FILE}"
    s3.put_object(Bucket=BUCKET, Key=key, Body=SECRET.encode())
    try:
        assert owned.play("site-bad-data") == "FAILED"
    finally:
        s3.delete_object(Bucket=BUCKET, Key=key)
    (entry,) = owned.entries("site-bad-data")
    assert entry.record.output is not None
    assert (entry.record.event, entry.record.output.result.refusal) == ("refused", "data")
    assert SECRET in " ".join(entry.notes)
    (job,) = owned.jobs("site-bad-data")
    assert job["TrainingJobStatus"] == "Completed"
    steps = owned.owner.client("stepfunctions")
    logs = owned.owner.client("logs")
    executions = steps.list_executions(stateMachineArn=owned.output("StateMachine"))["executions"]
    elsewhere = [
        job,
        entry.record,
        owned.player.document("site-bad-data"),
        *(steps.get_execution_history(executionArn=one["executionArn"]) for one in executions),
        *(logs.filter_log_events(logGroupName=one["logGroupName"]) for one in logs.describe_log_groups()["logGroups"]),
    ]
    assert SECRET not in json.dumps(elsewhere, default=str)
    assert s3.list_objects_v2(Bucket=owned.output("Bucket"), Prefix="outbox/jobs")["KeyCount"] == 0
