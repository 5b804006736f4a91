"""The routes of the HTTP API, with one folder for each topic.

A topic's `routes.py` declares its routes with their grants, and its other modules answer them. Those take and return
plain values (`http.py`). They use neither boto3 nor the environment: `edgetrain.deployment.handlers` connects them to
Lambda.
"""
