"""Read what a run has done from its stored records, in one way for the commands, the API and the reports.

`redaction.py` is the one place that decides what a private run may show of that.
"""
