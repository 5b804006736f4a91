"""Build contexts of container images, first models, and the notebooks' files. Nothing here imports the CDK."""
