"""Read labelled logs of sensors as clients' data, and generate a task for them."""
