"""A protective setting survives each way to deploy, until another value is given."""

from dataclasses import replace
from pathlib import Path

import pytest

from edgetrain.cloud.clouds import deploy_embedded
from edgetrain.cloud.outputs import read_outputs
from edgetrain.deployment import process
from localcloud.place import ACCOUNT, REGION
from tests.helpers.walkthroughs.deployer import CDK, Deployer

#: It does not depend on the storage stack, which has the record of the settings.
STACK = "EdgetrainIdentity"
DEPLOY = ("deploy", STACK, "--require-approval", "never")


@pytest.mark.skipif(not CDK.exists(), reason="the CDK's command line is not installed (make install)")
def test_the_second_factor_stays_until_it_is_switched_off(tmp_path: Path) -> None:
    running = process.start(tmp_path / "cloud", port=0)
    first = Deployer(running, tmp_path / "first")
    colleague = replace(first, folder=tmp_path / "colleague")

    def read_second_factor() -> str:
        pool = read_outputs(first.connection)["UserPoolId"]
        return first.connection.client("cognito-idp").describe_user_pool(UserPoolId=pool)["UserPool"][
            "MfaConfiguration"
        ]

    try:
        first.check_out()
        colleague.check_out()
        first.cdk("bootstrap", f"aws://{ACCOUNT}/{REGION}", "--app", "")
        first.cdk(*DEPLOY, "-c", "second_factor=required")
        assert "settings stay: second_factor=required" in colleague.cdk(*DEPLOY)
        assert read_second_factor() == "ON"
        deploy_embedded(running.endpoint, print, [STACK])
        assert read_second_factor() == "ON"

        # The application then does not know that it has credentials, as in a pipeline's step that only synthesises.
        colleague.cdk("synth", "--quiet", "--app", "env -u CDK_DEFAULT_ACCOUNT .venv/bin/python app.py")
        with pytest.raises(AssertionError, match=r"could not read the deployed settings.*second_factor"):
            colleague.cdk(*DEPLOY, "--app", "cdk.out")
        assert read_second_factor() == "ON"

        colleague.cdk(*DEPLOY, "-c", "second_factor=optional")
        assert read_second_factor() == "OPTIONAL"
    finally:
        process.stop(running.data_dir)
