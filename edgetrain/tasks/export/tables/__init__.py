"""The ONNX graphs of models for tables: trees, and an input for each column. Nothing here imports TensorFlow."""
