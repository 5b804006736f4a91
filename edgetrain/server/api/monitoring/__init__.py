"""Routes that show how versions do in use, and what needs attention."""
