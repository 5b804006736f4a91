"""Many clients, large fleets and large models."""
