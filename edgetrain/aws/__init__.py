"""Define the IAM grants, row keys, names and sizes that stacks, functions and commands share."""
