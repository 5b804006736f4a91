"""Verification of a run: every round is recomputed from its updates, and every record is compared with the next one."""
