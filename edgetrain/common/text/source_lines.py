"""Find the line of an error in a user's source file."""


def line_of(error: BaseException, file: str) -> str:
    """Return `, line 7` for the last executed line of a file."""
    if isinstance(error, SyntaxError) and error.filename == file:
        return f", line {error.lineno}"
    line = None
    trace = error.__traceback__
    while trace is not None:
        if trace.tb_frame.f_code.co_filename == file:
            line = trace.tb_lineno
        trace = trace.tb_next
    return "" if line is None else f", line {line}"
