"""Random views of images whose objects are bright rectangles on black."""

import numpy as np
import pytest

from edgetrain.models.detection.views import GENTLE, OUTSIDE, STRONG, Strength, Views
from edgetrain.models.runtime.signatures import check_objects

HEIGHT = 80
WIDTH = 120
BOX = (0.1, 0.3, 0.4, 0.8)


def examples(count=3, room=8, box=BOX, crowd=0):
    """Return images that have one object each. Its class is the number of its bright channel."""
    x = np.zeros((count, HEIGHT, WIDTH, 3), np.uint8)
    y = np.zeros((count, room, 6), np.float32)
    left, top, right, bottom = np.rint(np.multiply(box, (WIDTH, HEIGHT) * 2)).astype(int)
    y[..., 0] = -1
    for row in range(count):
        x[row, top:bottom, left:right, row % 3] = 255
        y[row, -1] = (row % 3, *box, crowd)
    return x, y


def many(views, count=100):
    rng = np.random.default_rng(0)
    return [views.of(0, rng) for _ in range(count)]


def boxes_of(view):
    return view.objects[view.objects[:, 0] >= 0]


def uncoloured(strength, least_share):
    return Strength(strength.place, lambda _: np.eye(3, 4), least_share)


@pytest.mark.parametrize(("strength", "partners"), [(GENTLE, ()), (STRONG, ()), (STRONG, (1, 2))])
@pytest.mark.parametrize("mirror", [False, True])
def test_boxes_stay_on_their_objects(strength, partners, mirror):
    for view in many(Views(*examples(), uncoloured(strength, 0.0), mirror, partners), 40):
        check_objects("y", view.objects[None], 3)
        inner, outer = np.zeros((2, HEIGHT, WIDTH, 3), bool)
        for label, *box, _ in boxes_of(view):
            left, top, right, bottom = np.rint(np.multiply(box, (WIDTH, HEIGHT) * 2)).astype(int)
            inner[top + 1 : max(0, bottom - 1), left + 1 : max(0, right - 1), int(label)] = True
            outer[max(0, top - 1) : bottom + 1, max(0, left - 1) : right + 1, int(label)] = True
        bright = view.image > 128
        assert bright[inner].all()
        assert not bright[~outer].any()


def test_only_a_mirrored_view_swaps_left_and_right():
    x, y = examples(1)
    y[0, 0] = (1, 0.41, 0.4, 0.6, 0.6, 0)

    def orders(mirror):
        pairs = (boxes_of(view) for view in many(Views(x, y, STRONG, mirror)))
        return {bool(pair[0, 1] > pair[1, 1]) for pair in pairs if len(pair) == 2}

    assert (orders(mirror=False), orders(mirror=True)) == ({True}, {False, True})


@pytest.mark.parametrize(("shift", "crowd", "kept"), [(0.3, 0, 1), (0.32, 0, 0), (0.39, 1, 1), (0.41, 1, 0)])
def test_a_small_part_of_an_object_has_no_box_unless_it_is_a_crowd(shift, crowd, kept):
    moved = Strength(lambda *_: np.array([-shift * WIDTH, 0, (1 - shift) * WIDTH, HEIGHT]), STRONG.colours, 0.3)
    (view,) = many(Views(*examples(crowd=crowd), moved), 1)
    np.testing.assert_allclose(boxes_of(view), np.array([(0, 0, 0.3, 0.4 - shift, 0.8, crowd)])[:kept], atol=1e-6)
    assert (view.image[:, -30:] == OUTSIDE).all()


def test_mosaics_show_only_partners_and_about_half_of_the_views_are_some():
    x, y = examples(box=(0, 0, 1, 1), crowd=1)
    classes = [sorted(boxes_of(view)[:, 0]) for view in many(Views(x, y, STRONG, partners=[2]))]
    assert classes.count([0]) + classes.count([0, 2, 2, 2]) == 100
    assert 35 < classes.count([0]) < 65


def test_a_mosaic_without_room_for_its_objects_is_not_shown():
    x, y = examples(room=3, box=(0, 0, 1, 1), crowd=1)
    for view in many(Views(x, y, uncoloured(STRONG, 0.3), partners=[2]), 20):
        assert (len(boxes_of(view)), view.image[..., 2].max() <= OUTSIDE) == (1, True)


def test_the_same_draws_give_the_same_views_also_of_floats_and_the_examples_stay():
    x, y = examples()
    first, second = (many(Views(pixels, y, STRONG, True, range(3)), 10) for pixels in (x, x.astype(np.float32)))
    np.testing.assert_equal(first, second)
    np.testing.assert_equal((x, y), examples())
    assert len({view.image.max(axis=(0, 1)).tobytes() for view in first}) > 5


def test_gentle_views_have_their_ranges():
    x, y = examples(box=(0.45, 0.45, 0.55, 0.55))
    boxes = np.array([boxes_of(view)[0, 1:5] for view in many(Views(x, y, GENTLE), 300)])
    windows = 0.1 / (boxes[:, 2:] - boxes[:, :2])
    shifts = (0.5 - (boxes[:, 2:] + boxes[:, :2]) / 2) * windows
    np.testing.assert_allclose(windows[:, 0], windows[:, 1], rtol=1e-4)
    np.testing.assert_allclose([windows.min(), windows.max()], [0.75, 1.25], atol=0.01)
    np.testing.assert_allclose([shifts.min(), shifts.max()], [-0.12, 0.12], atol=0.005)
