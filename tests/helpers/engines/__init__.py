"""The table of networks, TensorFlow's results for them, and the comparison with the engines."""
