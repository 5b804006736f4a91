"""Other processors, systems and browsers."""
