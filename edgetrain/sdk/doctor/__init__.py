"""`edgetrain doctor --deployed`: use a deployment as its people and devices do,
and report what fails (docs/adr/0011).
"""
