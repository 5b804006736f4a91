"""Bring the buckets and the table of a deployment to today's format (docs/adr/0011).

`catalogue.py` numbers the steps, and `running.py` runs them. Each stack whose functions use the table ends with a
custom resource that does so, and its functions wait for it. All steps are repeated for each stack, because the
functions of a stack that is updated later go on writing their own format until then.
"""
