"""Read labelled images as clients' data, and generate a task for them."""
