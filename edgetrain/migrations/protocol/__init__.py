"""Work with the devices and sites of the last release, since a fleet cannot be upgraded at once."""
