"""Read text as people save and type it: encodings, JSON, numbers, names and paths."""
