"""Read text as people save and type it: encodings, JSON, numbers, names of classes."""
