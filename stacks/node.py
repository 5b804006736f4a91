"""Keep `python -m stacks.node`, which earlier manuals show, as an alias of `edgetrain.common.application.node`."""

import sys

from edgetrain.common.application.node import main

if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
