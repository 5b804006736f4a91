"""The Python API: the functions and classes that programs call, and the objects that they return."""
