"""`python -m localcloud`."""

import platform
import sys

if __name__ == "__main__":
    # On other systems, the packages that the command line imports are not installed.
    if sys.platform != "linux" and (sys.platform, platform.machine()) != ("darwin", "arm64"):
        sys.exit("localcloud runs only on Linux (on Windows: in WSL2), and on Macs with Apple silicon.")

    from localcloud.command_line import main

    sys.exit(main())
