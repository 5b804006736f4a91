"""In-memory stores with the interfaces of the real ones, but without AWS."""
