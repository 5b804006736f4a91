"""Write a model into a user's folder, in each format, and check such a folder."""
