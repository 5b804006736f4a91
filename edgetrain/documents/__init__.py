"""The results of the Python API, which the commands also print with `--json`."""
