"""Put the server and sites on AWS or into the embedded cloud: CDK constructs, packaging,
and adapters for Lambda's events.
"""
