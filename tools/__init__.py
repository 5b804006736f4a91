"""Programs for contributors, which write generated pages, pictures, weights and test vectors."""
