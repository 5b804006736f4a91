"""Read runs, versions, devices and trainings from their records, in one way for the commands, the API and the reports.

`redaction.py` is the one place that decides what a private run may show of that.
"""
