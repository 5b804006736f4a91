"""The program in the endpoint's container: `/ping` and `/invocations`, as SageMaker defines them.

It uses LiteRT, not TensorFlow.
"""
