"""`edgetrain doctor --deployed`: use a deployment as its people and devices do, and report what fails (ADR 11).

Begin with `examination.py`, which runs the checks.
"""
