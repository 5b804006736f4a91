"""Programs for contributors, which write generated pages, images, weights and test vectors."""
