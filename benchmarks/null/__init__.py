"""The null test: labels are drawn at random for each source, so every honest interval contains chance."""
