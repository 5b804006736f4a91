"""Mark the functions of the API, so that their messages name keywords for a program, and not options (ADR 28)."""
