"""The noise in C is ChaCha20's stream, turned into the discrete Gaussian within the bound that `noise.py` states."""

import ctypes
import math
from bisect import bisect_right
from collections import Counter
from decimal import Decimal, localcontext
from itertools import count, islice, pairwise

import numpy as np
import pytest
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms

from edgetrain.federated.privacy.noise import BLOCK, discrete_gaussian
from edgetrain.models.runtime.native import library, noise
from edgetrain.models.runtime.native.noise import COLUMNS, HEIGHT, SecretNoise, Tables, tables_of

if library.load_library() is None:
    pytest.skip("there is no engine in C for this machine: make install builds it", allow_module_level=True)

KEY = bytes(range(32))
REST = COLUMNS - 1
UNUSED = 2**64 - 1
PI = Decimal("3.14159265358979323846264338327950288419716939937510")
#: The narrowest and the widest noise in C, both sides of the change from 48 to 64 bits, and multipliers of 0.01 and 1.
SIGMAS = [128.0, 0.01 * 2**24, 2.0**24, 2.0**34 - 1, 2.0**34, 2.0**50 - 1]


@pytest.fixture(autouse=True)
def forty_digits():
    with localcontext(prec=40):
        yield


def drawn(sigma, size, key=KEY):
    out = np.empty(size, np.int64)
    SecretNoise(sigma).fill(out, key)
    return out


def pages(key, section=0):
    """Yield the stream of the package `cryptography` in the order of `chacha.h`."""
    stream = Cipher(algorithms.ChaCha20(key, (section << 32).to_bytes(16, "little")), None).encryptor()
    while True:
        yield np.frombuffer(stream.update(bytes(1024)), "<u4").reshape(16, 16).T.tobytes()


def fall(tables, strip, offset):
    """Compute `fall` of noise.c."""
    part = offset << (50 - tables.shift)
    t = (part * ((strip << 51) + part) >> 50) * tables.curvature >> 64
    series = 0
    for n in range(10, 1, -1):
        series = UNUSED // math.factorial(n) - (t * series >> 64)
    return tables.tops[strip] * (t - (t * (t * series >> 64) >> 64)) >> 64


def number_at(tables, strip, bits, negative):
    start_and_place = strip << tables.shift | bits % 2**tables.shift
    return -start_and_place - 1 if negative else start_and_place


def expected_numbers(tables, key, section=0):
    """Yield the numbers that noise.c should draw."""
    stream = pages(key, section)
    reserve = []
    further_bytes = 4 if tables.shift > 26 else 2
    while True:
        batch = b"".join(islice(stream, 2 + further_bytes // 2))
        words = np.frombuffer(batch[:2048], "<u4")
        further = np.frombuffer(batch[2048:], f"<u{further_bytes}")
        for word, more in zip(words.tolist(), further.tolist(), strict=True):
            own, other = divmod(tables.columns[word % COLUMNS], COLUMNS)
            strip = word % COLUMNS if word // COLUMNS % HEIGHT < own else other
            while strip == REST and not reserve:
                for point, bits in np.frombuffer(next(stream), "<u8").reshape(2, 64).T.tolist():
                    cap = bisect_right(tables.starts, point) - 1
                    if point - tables.starts[cap] >= fall(tables, cap, bits % 2**tables.shift + (bits >> 63)):
                        reserve.append(number_at(tables, cap, bits, bits >> 63))
            yield reserve.pop() if strip == REST else number_at(tables, strip, more << 10 | word >> 22, word >> 21 & 1)


def implied(tables):
    """Return the probability of the rest, and for each strip that of its rectangle and the height of its cap."""
    cells = Counter()
    for column, entry in enumerate(tables.columns):
        own, other = divmod(entry, COLUMNS)
        assert own <= HEIGHT
        cells[column] += own
        cells[other] += HEIGHT - own
    rest = Decimal(cells.pop(REST)) / (COLUMNS * HEIGHT)
    caps = [end - start for start, end in pairwise(tables.starts) if start != UNUSED]
    return rest, [Decimal(cells[strip]) / (COLUMNS * HEIGHT) for strip in range(len(caps))], caps


def probability(number, sigma):
    """Return the discrete Gaussian's probability. For these sigmas, its sum is the integral to thousands of digits."""
    return (-((number / Decimal(sigma)) ** 2) / 2).exp() / (Decimal(sigma) * (2 * PI).sqrt())


def assert_fits(observed, expected):
    """Compare chi-square with its mean, within five standard deviations."""
    freedom = len(observed) - 1
    assert abs(((observed - expected) ** 2 / expected).sum() - freedom) < 5 * math.sqrt(2 * freedom)


def test_the_stream_is_that_of_rfc_8439():
    """Appendix A.1, vectors 1 and 2.

    The first block's words become the numbers 0, 16, 32, ..., and the second's 1, 17, 33, ...
    """
    blocks = [
        "76b8e0ada0f13d90405d6ae55386bd28bdd219b8a08ded1aa836efcc8b770dc7"
        "da41597c5157488d7724e03fb8d84a376a43b8f41518a11cc387b669b2ee6586",
        "9f07e7be5551387a98ba977c732d080dcb0f29a048e3656912c6533e32ee7aed"
        "29b721769ce64e43d57133b074d839d531ed1f28510afb45ace10a1f4b794d6f",
    ]
    tables = Tables(shift=10)
    out = np.empty(256, np.int64)
    tables.columns[:] = [HEIGHT * COLUMNS] * REST + [0]  # every column is its own strip, and there is no rest
    library.load_library().noise_fill(ctypes.byref(tables), bytes(32), out.ctypes.data, len(out), 1)
    for place, block in enumerate(blocks):
        words = np.frombuffer(bytes.fromhex(block), "<u4").tolist()
        assert out[place::16].tolist() == [number_at(tables, w % COLUMNS, w >> 22, w >> 21 & 1) for w in words]


@pytest.mark.parametrize("sigma", SIGMAS)
def test_the_numbers_follow_from_the_stream_of_another_implementation(sigma):
    assert drawn(sigma, 30_001).tolist() == list(islice(expected_numbers(tables_of(sigma), KEY), 30_001))


@pytest.mark.parametrize("threads", [1, 3])
def test_each_section_has_its_own_part_of_the_stream(threads):
    section = 2**15
    out = np.empty(3 * 2**15 + 500, np.int64)
    SecretNoise(2.0**24).fill(out, KEY, threads)
    for number, part in enumerate(np.split(out, range(section, len(out), section))):
        assert part.tolist() == list(islice(expected_numbers(tables_of(2.0**24), KEY, number), len(part)))


@pytest.mark.parametrize("sigma", [2.0**24, 2.0**50 - 1])
def test_a_point_is_accepted_from_the_exact_unit_on(sigma):
    """Draws would never show an error of a few units in 2^64,
    so a cap is moved to the point that is proposed last and used first.
    """
    tables = Tables.from_buffer_copy(tables_of(sigma))
    out = np.empty(1, np.int64)
    tables.columns[:] = [REST] * COLUMNS
    for strip in range(0, 1152, 37):
        key = strip.to_bytes(32)
        page = next(islice(pages(key), 4 if tables.shift > 26 else 3, None))
        point, bits = np.frombuffer(page, "<u8")[63::64].tolist()
        depth = fall(tables, strip, bits % 2**tables.shift + (bits >> 63))
        for is_above in (False, True):
            tables.starts[: strip + 1] = [0] * strip + [point - depth + is_above]
            tables.starts[strip + 1 :] = [UNUSED] * (len(tables.starts) - strip - 1)
            library.load_library().noise_fill(ctypes.byref(tables), key, out.ctypes.data, 1, 1)
            assert (out[0] != number_at(tables, strip, bits, bits >> 63)) == is_above


@pytest.mark.parametrize("sigma", [128.0, 255.999, 600.7])
def test_the_exact_distance_over_all_numbers_is_within_the_bound(sigma):
    tables = tables_of(sigma)
    width = 2**tables.shift
    rest, rectangles, caps = implied(tables)
    places = [(strip, place + negative) for strip in range(len(caps)) for place in range(width) for negative in (0, 1)]
    heights = [max(0, caps[strip] - fall(tables, strip, offset)) for strip, offset in places]
    unit = rest / sum(heights)
    ours = [rectangles[strip] / (2 * width) + height * unit for (strip, _), height in zip(places, heights, strict=True)]
    exact = [probability(strip * width + offset, sigma) for strip, offset in places]
    beyond = 1 - sum(exact)
    assert 0 < beyond < 2.0**-61
    assert (sum(abs(a - b) for a, b in zip(ours, exact, strict=True)) + beyond) / 2 < 2.0**-56


@pytest.mark.parametrize("sigma", SIGMAS)
def test_the_heights_in_every_strip_are_as_exact_as_the_proof_needs(sigma):
    tables = tables_of(sigma)
    random = np.random.default_rng(0)
    width = 2**tables.shift
    _, rectangles, caps = implied(tables)
    assert len(caps) * width >= 9 * sigma
    assert len(caps) <= 2304
    in_caps = sum(2 * width * probability(strip * width, sigma) for strip in range(len(caps))) - sum(rectangles)
    assert in_caps < 0.007
    for strip, cap in enumerate(caps):
        for offset in (int(random.integers(width)), width):
            exact = (2 * width * probability(strip * width + offset, sigma) - rectangles[strip]) / in_caps * 2**64
            # The curve's sum lacks the tail, which changes each height by a fraction of the curve (2 in the proof).
            assert abs(cap - fall(tables, strip, offset) - exact) < 7 + tables.tops[strip] * 2.0**-61


@pytest.mark.parametrize("sigma", [128.0, 300.5])
def test_each_number_of_narrow_noise_has_its_frequency(sigma):
    numbers = drawn(sigma, 4_000_000)
    reach = int(3.5 * sigma)
    weights = np.exp(-(np.arange(-reach, reach + 1) ** 2) / (2 * sigma**2)) / (sigma * math.sqrt(2 * math.pi))
    assert_fits(np.bincount(numbers[abs(numbers) <= reach] + reach), weights * len(numbers))


@pytest.mark.parametrize("sigma", SIGMAS[1:])
def test_wide_noise_has_the_shape_the_tails_and_uniform_low_bits(sigma):
    numbers = drawn(sigma, 2_000_000)
    edges = np.array([-9, *np.linspace(-3.5, 3.5, 141), 9])
    below = np.array([math.erfc(-edge / math.sqrt(2)) / 2 for edge in edges])
    assert_fits(np.histogram(numbers / sigma, edges)[0], np.diff(below) * len(numbers))
    for far in (4, 4.5):  # the rectangles end near here
        expected = math.erfc(far / math.sqrt(2)) * len(numbers)
        assert abs(np.count_nonzero(abs(numbers) > far * sigma) - expected) < 3.5 * math.sqrt(expected)
    for lowest in range(0, int(math.log2(sigma)) - 7, 4):
        assert_fits(np.bincount(numbers >> lowest & 255, minlength=256), len(numbers) / 256)
    for lag in (1, 16, 256, 512):
        assert abs(np.corrcoef(numbers[lag:], numbers[:-lag])[0, 1]) < 5 / math.sqrt(len(numbers))


@pytest.mark.parametrize("size", [0, 1, 50, 511, 512, 513])
def test_exactly_the_array_is_overwritten(size):
    room = np.full(size + 2, 2**62)
    SecretNoise(2.0**24).fill(room[1:-1], KEY)
    assert room.tolist() == [2**62, *drawn(2.0**24, 1000)[:size].tolist(), 2**62]


@pytest.mark.parametrize("has_library", [True, False])
def test_no_noise_is_used_twice(has_library, monkeypatch):
    if not has_library:
        monkeypatch.setattr(noise, "load_library", lambda: None)
    keys = (number.to_bytes(32) for number in count())
    monkeypatch.setattr(noise.secrets, "token_bytes", lambda _: next(keys))
    source = SecretNoise(2.0**45)
    steps = np.zeros((9, 2, BLOCK // 7), np.int64)
    for step in steps:
        source.fill(step)
    assert len(np.unique(steps)) == steps.size
    assert next(keys) == (9 if has_library else 3).to_bytes(32)


@pytest.mark.parametrize(("sigma", "has_library"), [(0.3, True), (127.9, True), (2.0**50, True), (2.0**24, False)])
def test_numpy_draws_what_c_cannot(sigma, has_library, monkeypatch):
    if not has_library:
        monkeypatch.setattr(noise, "load_library", lambda: None)
    assert np.array_equal(drawn(sigma, 100), discrete_gaussian(KEY, 0, 100, sigma))


@pytest.mark.parametrize("sigma", [0.0, -1.0, math.nan, math.inf, 2.0**53])
def test_an_invalid_sigma_is_refused(sigma):
    with pytest.raises(ValueError, match="expected a number above 0"):
        SecretNoise(sigma)


@pytest.mark.parametrize(
    "out", [np.zeros(4, np.int32), np.zeros(4, ">i8"), np.zeros(8, np.int64)[::2], np.frombuffer(bytes(32), np.int64)]
)
def test_an_array_that_c_cannot_write_is_refused(out):
    with pytest.raises(ValueError, match="contiguous array of int64"):
        SecretNoise(2.0**24).fill(out)


@pytest.mark.parametrize("size", [0, 31, 33])
def test_a_key_of_another_length_is_refused(size):
    with pytest.raises(ValueError, match="expected 32"):
        drawn(2.0**24, 1, bytes(size))
