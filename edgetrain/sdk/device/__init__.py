"""A device for its owner's Python program. It needs only the packages of a device."""
