"""Check whether a run may start. StartRun, `plan`, the console and simulations all call `run.check_run`.

The rules apply to new runs only: a stored run is read by its contract, which has none of them. Nothing here does I/O.
"""
