"""Read the state and the settings of a deployment's tasks."""
