"""Export a trained model for Keras, TensorFlow and ONNX, or in int8."""
