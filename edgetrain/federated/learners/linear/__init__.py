"""A linear layer on frozen features, solved in one round or refined in several (docs/adr/0074)."""
