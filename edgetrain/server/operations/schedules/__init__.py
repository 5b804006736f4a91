"""The attempts of schedules: what they may spend, what they start, and what becomes of their versions (ADR 86)."""
