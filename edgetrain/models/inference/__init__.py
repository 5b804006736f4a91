"""Apply a published version to raw input, without TensorFlow: for endpoints, devices, commands and programs."""
