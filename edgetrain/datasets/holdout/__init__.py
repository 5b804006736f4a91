"""Choose the test set, and keep each example on its side in later imports."""
