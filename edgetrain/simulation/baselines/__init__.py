"""What federating is worth: a simulated run next to pooled data, clients alone and new clients (ADR 72)."""
