"""Find the class and the client of each image, recording or log: in its path, or in a table beside it."""
