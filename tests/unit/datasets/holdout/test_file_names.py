"""Names show clips, people and altered copies, and plain numbering shows nothing."""

import pytest

from edgetrain.datasets.holdout.file_names import NamedFile, read_names

HASH = "86c72d6192da48d941ffa957f4780665"


def group(stems, labels=None, **options):
    """Return the position of the first name of each name's source."""
    files = [NamedFile(stem, label) for stem, label in zip(stems, labels or "a" * len(stems), strict=True)]
    names = [one.series or one.original or at for at, one in enumerate(read_names(files, **options))]
    return [*map(names.index, names)]


@pytest.mark.parametrize(
    "stems",
    [
        ("clip03_frame_0007", "clip03_frame_0008", "clip04_frame_0007"),
        ("d03-Frame7", "d03-Frame8", "d04-Frame7"),
        (f"video_mp4-12_jpg.rf.{HASH}", f"video_mp4-13_jpg.rf.{HASH}", f"other_mp4-12_jpg.rf.{HASH}"),
        (f"IMG_7_jpeg_jpg.rf.{HASH}", "IMG_7_jpeg_jpg.rf.abc", f"IMG_8_jpeg_jpg.rf.{HASH}"),
        ("aug_0_123", "aug_0_9001", "aug_1_123"),
        ("cat12", "cat12_flip", "cat13_flip"),
        ("12_rot90", "12_rot_180_bright", "13_rot90"),
        ("rose", "rose - Copy (2)", "tulip copy"),
        ("leaf 7", "aug_leaf 7", "leaf 8_flipLR"),
        ("patient12_slice3", "patient12_slice40", "patient1_slice3"),
        ("person1_bacteria_1", "person1_virus_6", "person10_virus_6"),
    ],
    ids=lambda stems: stems[1],
)
def test_the_first_two_names_are_one_source(stems):
    assert group(stems) == [0, 0, 2]


@pytest.mark.parametrize(
    "form",
    [
        *("cat.{0}", "IMG_{0:04}", "glass{0}", "cat ({0})", "raccoon-{0}", "{0}", "{0}_{1}", "{1}_{0}", "patient{0}"),
        *("20{2}_{0:06}", "IMG_202401{2}_{0:06}", "{0}_22ec990b77_m", "aug_0_{0}", "rot_{0}", "leaf_rot_{0:04}"),
        *("breed{3}_{4}", "black_rot_{0}", "crop_{0}", "dark{0}", "corn_crop{0}"),
    ],
)
def test_plain_numbering_is_no_source(form):
    form = form.replace("breed{3}", "{3}")
    stems = [form.format(at, at % 2, 10 + at % 7, "abcdef"[at % 6] * 4, at // 6) for at in range(60)]
    assert group(stems, [str(at % 2) for at in range(60)]) == [*range(60)]


def test_copies_of_equal_names_in_two_classes_stay_apart_and_a_person_does_not():
    assert group(["1", "1_flip", "1", "patient1_a", "patient1_b"], "aabab") == [0, 0, 2, 3, 3]


@pytest.mark.parametrize(
    "form", ["1-10003{0}-{2}-0", "{3}_{1}_{4}", "0a7c2a8{0}_nohash_{4}", "10003{0}-3-0-{4}", "yes_{1}_{4}", "r{0}_{4}"]
)
def test_clips_of_one_recording_or_speaker_are_one_source(form):
    speakers = ("anna", "ben", "cem", "dana", "eli")
    stems = [form.format(at // 4, speakers[at // 4], "ABCD"[at % 4], at % 2, at % 4) for at in range(20)]
    assert group(stems, [str(at % 2) for at in range(20)], are_sounds=True) == [at // 4 * 4 for at in range(20)]
