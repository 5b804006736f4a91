"""Runs, versions, devices and trainings as the API, the commands and Python list them.

Each has one type here. Its query is in `edgetrain/server/history/`, or is the type's method `of` if it needs no I/O.
What only a holder of the account's credentials may see, such as an ARN or an object's key, is in a subclass in the SDK.
So no route can return it.

The docstrings and descriptions are published in the OpenAPI document and in the schemas of `--json`.
"""
