"""Import a task's data and its training program into the stores of a deployment or a simulation."""
