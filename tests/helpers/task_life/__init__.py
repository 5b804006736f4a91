"""A model of a task's life, and the real deployment that has to agree with it."""
