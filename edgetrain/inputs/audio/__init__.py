"""Sound: clips, long recordings and streams (ADR 81)."""
