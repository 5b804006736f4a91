"""Generate a task for data, and build and upload its training program."""
