"""Find the line of an error in a user's source file."""

import traceback


def line_of(error: BaseException, file: str) -> str:
    """Return `, line 7` for the last executed line of a file."""
    if isinstance(error, SyntaxError) and error.filename == file:
        return f", line {error.lineno}"
    lines = [line for frame, line in traceback.walk_tb(error.__traceback__) if frame.f_code.co_filename == file]
    return f", line {lines[-1]}" if lines else ""
