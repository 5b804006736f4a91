"""The local step that gives a client a personal model: the best of shared, continued and alone (docs/adr/0033)."""
