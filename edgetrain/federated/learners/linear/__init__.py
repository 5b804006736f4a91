"""A linear layer on frozen features, solved in one round (docs/adr/0074)."""
