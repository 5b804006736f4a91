"""Lambda runtimes that this machine supports: only the Python version that the cloud runs on."""

import sys


def name_of_this_python() -> str:
    """Return Lambda's identifier of the running Python: `python3.14`."""
    return f"python{sys.version_info.major}.{sys.version_info.minor}"


def why_not_here(runtime: str) -> str | None:
    """Return the reason why functions of this runtime cannot run, with a remedy, or None if they can."""
    ours = name_of_this_python()
    if runtime == ours:
        return None
    if not runtime.startswith("python"):
        return (
            f"its runtime is {runtime}, but this cloud only runs Python functions: write it in Python, or run it on AWS"
        )
    return f"its runtime is {runtime}, and this cloud runs on {ours}: give it the runtime {ours}"
