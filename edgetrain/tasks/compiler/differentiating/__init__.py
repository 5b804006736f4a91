"""The general conversion of a Keras model into training steps: TensorFlow differentiates the model.

It is for models that `edgetrain.tasks.compiler.lowering` does not support.
A step is traced, and its operators are copied one by one.
Operators that LiteRT lacks, or runs slowly, are replaced by others that give the same numbers.
"""
