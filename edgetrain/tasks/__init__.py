"""Tasks: data, Keras model, loss and metrics; and the build of their training programs.

This package uses TensorFlow.
"""
