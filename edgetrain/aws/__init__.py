"""What the stacks, the functions and the commands have to agree on about AWS: grants, keys of rows, names and sizes."""
