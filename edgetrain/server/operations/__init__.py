"""What a deployment does each minute without an operator.

`watch_fleet.py` watches the devices and advances roll-outs, and `run_schedules.py` carries out the schedules.
"""
