"""Read tables, and encode their columns as a model's inputs. Each row is one example."""
