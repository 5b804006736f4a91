"""Translate what a Keras model was compiled with into a task's settings. Each setting is used, or refused by name.

Importing the modules of this package imports TensorFlow.
"""
