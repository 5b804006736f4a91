"""Object detection: turn a detector's raw outputs into boxes, score them, and vary its training images."""
