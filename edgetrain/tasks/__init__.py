"""Tasks, and the build of their training programs. A task is data, a model, a loss and metrics.

- `base` defines `Task`, and `registry` finds one by its name or file.
- `files` loads the tasks that users write, and `builtin` has Edgetrain's own.
- `compile_settings` reads what a Keras model was compiled with.
- `compiler` turns a task into the program that clients run; start at `compiler.building`.
- `export` converts trained models into other formats.
- `pretrained` has the networks behind `backbones`.

This is the only package that uses TensorFlow. Many of its modules work without it, and import it only inside functions.
"""
