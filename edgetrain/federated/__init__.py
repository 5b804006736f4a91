"""The mathematics and the rules that clients and server share. Nothing here does I/O."""
