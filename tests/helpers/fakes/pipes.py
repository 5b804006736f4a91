"""Standard input that arrives in pieces."""

import io


class Pipe(io.BytesIO):
    """Gives pieces of text or bytes, and calls the functions between them."""

    def __init__(self, *pieces):
        self.pieces = iter(pieces)

    def read1(self, _size=-1):
        while callable(piece := next(self.pieces, b"")):
            piece()
        return piece.encode() if isinstance(piece, str) else piece
