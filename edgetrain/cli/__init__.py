"""The command line. Commands import boto3, TensorFlow and moto only when they run."""

from edgetrain.common.entrances import IS_OWN_PROCESS
from edgetrain.common.gc_tuning import collect_rarely, keep_for_good


def main() -> None:
    """Run the program `edgetrain`. Exit code: 0 success, 2 a user error, 1 any other failure."""
    collect_rarely()
    IS_OWN_PROCESS.set(True)
    from edgetrain.cli.ending import safe_ending

    with safe_ending():
        with keep_for_good():
            from edgetrain.cli.app import app

        app()


__all__ = ["main"]
