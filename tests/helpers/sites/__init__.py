"""An operator and its sites in this process."""
