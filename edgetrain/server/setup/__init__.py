"""Fills a deployment with what a first round and a first photograph need.

`cdk deploy` and `edgetrain setup` both run these steps.
"""
