"""Synthesise the application: `cdk synth`, or `python app.py` (to cdk.out/)."""

import sys

from edgetrain.common.application.node import use_node
from edgetrain.common.gc_tuning import collect_rarely
from edgetrain.errors import EdgetrainError, UsageError


def main() -> int:
    """Return exit code 0 for success, 2 for a user error, 1 for any other failure."""
    try:
        use_node()
        from stacks.application import synthesise  # imported late, because it starts Node.js

        synthesise()
    except EdgetrainError as error:
        sys.stderr.write(f"edgetrain: {error}\n")
        return 2 if isinstance(error, UsageError) else 1
    return 0


if __name__ == "__main__":
    collect_rarely()
    sys.exit(main())
