"""The API's routes take and return plain values. They use neither boto3 nor the environment:
`edgetrain.deployment.handlers` does.
"""
