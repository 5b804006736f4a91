"""Read labelled sounds as clients' data, and generate a task for them."""
