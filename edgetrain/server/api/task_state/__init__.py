"""A task's state, worked out once for the console, the command line and Python (docs/adr/0089-task-state.md)."""
