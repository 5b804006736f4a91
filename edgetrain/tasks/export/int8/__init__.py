"""Turn a detector's `model.tflite` into one that computes only with integers. This package needs no TensorFlow."""
