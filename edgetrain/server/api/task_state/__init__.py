"""A task's state, worked out once for the console, the command line and Python (docs/adr/0099-task-state.md)."""
