"""The first program of a process that stands in for a SageMaker container.

`image_process.py` runs this file as a script. It makes sure that the process ends when the embedded cloud does, and
then runs the image's own program. It imports no module of this project.

The first argument is the descriptor of a pipe whose other end the cloud holds. When that end closes, the kernel kills
this process (`die_with_parent` in functions/bootstrap.py). The program follows, in the form of Python's own arguments:
`-m MODULE ...` or `FILE ...`.

The descriptor is negative if a separate guard process does the killing, as on macOS.
"""

import os
import runpy
import sys


def main() -> None:
    """Tie this process to the cloud's lifetime, and run the program."""
    pipe, *program = sys.argv[1:]
    here = os.path.dirname(os.path.abspath(__file__))  # noqa: PTH100, PTH120 (pathlib costs every start)
    functions = os.path.join(os.path.dirname(here), "functions", "bootstrap.py")  # noqa: PTH118, PTH120
    # That file is run by its path, because this project is not imported here.
    # Under another name than `__main__`, it only defines its functions.
    runpy.run_path(functions, run_name="bootstrap")["die_with_parent"](int(pipe))
    # Python put this file's folder first on the path. The image's program expects its working directory there.
    sys.path[0] = os.getcwd()  # noqa: PTH109
    if program[0] == "-m":
        sys.argv = program[1:]
        runpy.run_module(program[1], run_name="__main__", alter_sys=True)
    else:
        sys.argv = program
        runpy.run_path(program[0], run_name="__main__")


if __name__ == "__main__":
    main()
