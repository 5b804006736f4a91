"""Run training programs with LiteRT and NumPy, without TensorFlow.

The same file trains in a Lambda function, on a device and in a browser.
"""
