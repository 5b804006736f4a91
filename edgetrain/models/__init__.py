"""Train, run and evaluate a built model, without TensorFlow."""
