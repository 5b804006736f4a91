import numpy as np
import pytest

from edgetrain.inputs.classes import Classes

WEATHER = Classes(("dry", "Größe", "wet day"))


@pytest.mark.parametrize(
    ("written", "number"),
    [
        ("dry", 0),
        (" DRY ", 0),
        ("Gro\u0308ße", 1),
        ("wet\u00a0day", 2),
        ("\uff44\uff52\uff59", 0),
        ("\ufeffdry\u200b", 0),
        ("1", 1),
        ("1.0", 1),
        (2.0, 2),
        (0, 0),
    ],
)
def test_a_class_is_found_however_it_is_written(written, number):
    assert WEATHER.number_of(written) == number


@pytest.mark.parametrize("written", ["", "dr", "3", "-1", "0.5", 1.5, True, None, "nan", "inf", float("nan"), [0]])
def test_anything_else_is_no_class(written):
    assert WEATHER.number_of(written) is None


def test_text_is_only_a_name_if_names_are_numbers():
    quality = Classes(("3", "4", "5"))
    assert [quality.number_of(text) for text in ("3", "4.0", "0", "1")] == [0, 1, None, None]
    assert quality.number_of(1) == 1, "an array holds the classes' numbers"


@pytest.mark.parametrize(
    ("names", "yes"), [(("no", "yes"), 1), (("yes", "no"), 0), (("false", "true"), 1), (("Ja", "Nein"), 0)]
)
def test_true_and_false_are_the_classes_yes_and_no(names, yes):
    answers = Classes(names)
    assert [answers.number_of(label) for label in ("True", "WAHR", "Y", True)] == [yes] * 4
    assert [answers.number_of(label) for label in ("False", "FAUX", "n", False)] == [1 - yes] * 4


def test_1_is_refused_if_it_is_ambiguous():
    answers = Classes(("yes", "no"))
    assert [answers.number_of(text) for text in ("1", "0", "1.0")] == [None] * 3
    assert answers.refusal("1") == "has label '1': expected one of yes, no (1 may mean yes, or class 1, which is no)"
    assert answers.number_of(1) == 1, "an array holds the classes' numbers"
    assert Classes(("no", "yes")).number_of("1") == 1


def test_names_that_differ_only_by_case_are_distinguished():
    letters = Classes(("a", "A"))
    assert (letters.number_of("a"), letters.number_of("A"), letters.number_of(" A ")) == (0, 1, None)


def test_classes_without_names_are_numbers():
    assert Classes(()).number_of(41.0) == 41
    assert Classes(()).number_of("dry") is None


def test_many_labels_at_once():
    numbers, wrong = WEATHER.numbers_of(np.array(["dry", "2", "DRY", "fog"]))
    assert numbers.tolist() == [0, 2, 0, -1]
    assert wrong == 3
    assert WEATHER.numbers_of(np.array([1.0, 0.0]))[0].tolist() == [1, 0]
