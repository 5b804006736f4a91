"""`python -m stacks.node` is `python -m edgetrain.common.application.node`,
which earlier manuals have shown under this name.
"""

import sys

from edgetrain.common.application.node import main

if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
