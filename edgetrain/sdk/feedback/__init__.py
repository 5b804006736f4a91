"""Read and review corrected images. `public` is their Python API."""
