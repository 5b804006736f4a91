"""Give a device examples and input from its owner's program. It needs only the packages of a device."""
