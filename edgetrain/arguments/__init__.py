"""Convert the task and the data that a Python program passes to a task and a source of its clients' examples."""
