"""Keras models. These modules import TensorFlow."""
