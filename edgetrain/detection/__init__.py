"""Object detection: read images, and turn a detector's raw outputs into boxes. Only NumPy and Pillow, no I/O."""
