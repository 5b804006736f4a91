"""Turn a task's Keras model into a training program and a frozen model."""
