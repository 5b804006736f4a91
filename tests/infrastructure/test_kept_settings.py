"""The CDK's own command line passes the settings that `edgetrain deploy` has kept,
and leaves them when it writes their file.
"""

import json
import os
import shlex
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

from edgetrain.common.application.node import node_environment
from edgetrain.common.application.npm import npm_package
from edgetrain.deployment.kept_settings import Destination, keep_settings
from edgetrain.sdk.cloud.outputs import parse_recorded_settings
from stacks.project import PROJECT
from tests.helpers.templates.app import start_app
from tests.helpers.templates.assemblies import SITE_POLICY
from tests.helpers.templates.reading import Assembly

HERE = Destination(account="111111111111", region="eu-west-1", prefix="Blue", target="host")


def run_cdk(folder: Path, *words: str) -> str:
    """Run the command line without credentials, and return its standard error."""
    environment = {name: value for name, value in node_environment().items() if not name.startswith(("AWS_", "CDK_"))}
    environment |= {
        "AWS_CONFIG_FILE": os.devnull,
        "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
        "AWS_EC2_METADATA_DISABLED": "true",
        "AWS_ENDPOINT_URL": "http://127.0.0.1:9",
        "AWS_REGION": HERE.region,
        "CDK_DISABLE_CLI_TELEMETRY": "true",
        "CDK_VALIDATION": "false",
        "EDGETRAIN_PREFIX": HERE.prefix,
        "EDGETRAIN_SETUP": "no",
        "EDGETRAIN_TARGET": HERE.target,
    }
    command = [str(npm_package("aws-cdk") / "bin" / "cdk"), *words]
    done = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stderr


def test_kept_settings_reach_the_templates_unless_others_are_given(tmp_path: Path) -> None:
    project = json.loads((PROJECT / "cdk.json").read_text())
    project["app"] = shlex.join([sys.executable, str(PROJECT / "app.py")])
    project["context"]["recovery_days"] = 7
    (tmp_path / "cdk.json").write_text(json.dumps(project))
    kept = {"second_factor": "required", "endpoints": "no", "recovery_days": "30", "encryption": "kms"}
    keep_settings(tmp_path, HERE, kept | {"keep_updates_days": "5"})
    keep_settings(tmp_path, replace(HERE, prefix=""), {"cloudfront": "no"})
    run_cdk(tmp_path, "acknowledge", "1")
    assert "acknowledged-issue-numbers" in (tmp_path / "cdk.context.json").read_text()

    said = run_cdk(tmp_path, "synth", "--quiet", "-c", "encryption=", "-c", "keep_updates_days=9")
    assert "recovery_days=7 (in place of 30), second_factor=required\n" in said
    assembly = Assembly(tmp_path / "cdk.out")
    outputs = assembly.raw_template("BlueEdgetrainStorage")["Outputs"]
    used = parse_recorded_settings({name: str(output["Value"]) for name, output in outputs.items()})
    assert used == {"second_factor": "required", "endpoints": "no", "recovery_days": "7", "keep_updates_days": "9"}
    assert '"MfaConfiguration": "ON"' in json.dumps(assembly.raw_template("BlueEdgetrainIdentity"))


def test_a_site_does_not_get_the_settings_of_the_operator(tmp_path: Path) -> None:
    entry = {replace(HERE, prefix="").key: {"architecture": "riscv"}}  # the synthesis would refuse this value
    process = start_app(tmp_path, target="host", site=json.dumps(SITE_POLICY), **entry)
    assert (process.communicate(), process.returncode) == (("", ""), 0)
