"""`edgetrain env`: settings that let other tools use the embedded cloud."""

import shlex

from edgetrain.cli import console
from edgetrain.cli.options import DataDir, Json
from edgetrain.deployment.targets import TARGET_VARIABLE
from edgetrain.sdk.clouds import data_dir_of, running_endpoint


def env(*, data_dir: DataDir = None, as_json: Json = False) -> None:
    """Print shell settings for the embedded cloud.

    After `eval "$(edgetrain env)"`, AWS clients such as boto3, `aws` and `cdk` use it.
    """
    from edgetrain.sdk.connection import Connection

    variables = {**Connection.embedded(running_endpoint(data_dir_of(data_dir))).environment(), TARGET_VARIABLE: "host"}
    if as_json:
        console.emit(variables)
        return
    for name, value in variables.items():
        console.result(f"export {name}={shlex.quote(value)}")
