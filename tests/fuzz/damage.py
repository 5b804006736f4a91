"""Damage valid input as disks, links and editors do."""

from random import Random

from hypothesis import strategies as st

#: Bytes that end or begin something in text, and extreme values of lengths and counts.
INSERTS = (
    *(b"\0", b"\n", b"\r", b"\r\n", b'"', b",", b";", b"\t", b" ", b"\xef\xbb\xbf", b"\xc3", b"\xff", b"\x01"),
    *(b"\0\0\0\0", b"\xff\xff", b"\xff\xff\xff\xff", b"\xff\xff\xff\x7f", b"\x7f\xff\xff\xff", b"\x80\0\0\0"),
)
#: Most formats have their structure at the beginning.
HEAD_BYTES = 128
MAX_GROWTH = 2**20

#: Hypothesis prefers small and equal values, but large inputs need many different ones.
#: These come from a seed that it draws.
RANDOMS = st.integers(0, 2**64).map(Random)


@st.composite
def damaged(draw, inputs: st.SearchStrategy[bytes]) -> bytes:
    """Draw an input, and damage it in up to eight places. A third of the inputs stay whole."""
    body = bytearray(draw(inputs))
    random = draw(RANDOMS)
    for _ in range(random.choice((0, 0, 1, 1, 2, 8))):
        _damage(body, random)
    return bytes(body)


def _damage(body: bytearray, random: Random) -> None:
    reach = len(body)
    if random.random() < 1 / 3:
        reach = min(reach, HEAD_BYTES)
    at = random.randint(0, reach)
    span = random.choice((1, 2, 4, 16, 300, 5_000))
    insert = random.choice(INSERTS)
    match random.choice(("cut off", "delete", "insert", "overwrite", "scramble", "zero", "repeat")):
        case "cut off":
            del body[at:]
        case "delete":
            del body[at : at + span]
        case "insert":
            body[at:at] = insert
        case "overwrite":
            body[at : at + len(insert)] = insert
        case "scramble":
            body[at : at + span] = random.randbytes(span)
        case "zero":
            body[at : at + span] = bytes(span)
        case "repeat":
            times = min(random.choice((1, 10, 1_000, 100_000)), MAX_GROWTH // span)
            body[at:at] = body[at : at + span] * times
