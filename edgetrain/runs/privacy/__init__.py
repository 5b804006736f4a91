"""The privacy loss of a task's data, and its budget."""
