"""Apply a saved, installed or served model to raw input. Begin with `answering.py`."""
