"""The general conversion of a Keras model into training steps: TensorFlow differentiates the model.

It is for models that `edgetrain.tasks.compiler.lowering` does not support. `network` is the entrance. A step is traced
with its gradients (`tracing`), and its operators are copied one by one into the program's graph (`copying`). Operators
that LiteRT lacks, or runs slowly, are replaced by others that give the same numbers. Most modules here define such
replacements for one family of operators. In them, `d` is the gradient of the loss with respect to an operator's output.
"""
