"""The construct `Site` with its parts, and the operator's grant to wake sites."""
