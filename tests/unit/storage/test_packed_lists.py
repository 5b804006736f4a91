"""Lists of JSON entries that are compressed incrementally."""

import json

from edgetrain.storage.packed_lists import PackedList, list_pieces


def packed(*entries):
    made = PackedList()
    for entry in entries:
        made.add(entry)
    made.close()
    return made


def test_several_lists_are_one():
    many = [{"id": number, "name": "a,b"} for number in range(20_000)]
    pieces = list(list_pieces([packed(), packed(*many), packed(), packed({"id": "last"})]))
    assert json.loads(b"".join(pieces)) == [*many, {"id": "last"}]
    assert len(pieces) > 3, "it is never in memory as a whole"


def test_nothing_is_an_empty_list():
    assert b"".join(list_pieces([])) == b"".join(list_pieces([packed()])) == b"[]"
