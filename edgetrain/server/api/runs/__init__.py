"""The routes that plan, start, show and stop runs."""
