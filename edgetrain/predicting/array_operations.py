"""NumPy's operators and methods for `Predictions`, so that `predictions == y` and `predictions.mean()` work.

`Predictions` is the result of a model's `predict`, and inherits from `ArrayOperations`. Its *answers* are an array with
one answer for each row, such as the predicted class or number. Its attribute `values` has the probabilities behind
them. NumPy's mixin defines the operators, and passes each to `__array_ufunc__`.
"""

from typing import TYPE_CHECKING, Any, Final

import numpy as np
from numpy.lib.mixins import NDArrayOperatorsMixin

from edgetrain.common.array_types import Array

#: The attributes that are looked up on the answers. `argmax` is left out: a user who calls it expects probabilities,
#: which are in `Predictions.values`.
ARRAY_ATTRIBUTES: Final = frozenset(
    {"dtype", "size", "T", "astype", "copy", "flatten", "ravel", "reshape", "squeeze", "clip", "round"}
    | {"all", "any", "max", "mean", "min", "std", "sum", "var"}
)


class ArrayOperations(NDArrayOperatorsMixin):
    """Lets an object compute as its read-only array of answers does."""

    #: Above that of a DataFrame, so that pandas leaves `column == answers` to this class,
    #: and does not take it for one cell.
    __pandas_priority__ = 5000
    # Like an array, it has no hash.
    __hash__ = None  # type: ignore[assignment]

    # The subclass provides the answers, and the same array with each class as its name in text.
    if TYPE_CHECKING:

        @property
        def _answers(self) -> Array: ...

        def _name_answers(self) -> Array: ...

    def __array__(self, dtype: Any = None, copy: bool | None = None) -> Array:
        # The result is a copy unless NumPy asks for `copy=False`. So changing a column that was filled from these
        # predictions does not change them.
        return np.array(self._answers, dtype, copy=copy is not False)

    def __array_ufunc__(self, ufunc: np.ufunc, method: str, *inputs: Any, **options: Any) -> Any:
        # `array == predictions` arrives here. It is passed to `__eq__`, so that both orders compare text alike.
        if ufunc in (np.equal, np.not_equal) and method == "__call__" and not options:
            other = inputs[1] if inputs[0] is self else inputs[0]
            return self == other if ufunc is np.equal else self != other
        # NumPy would call this method again for an object of this class in `out` or `where`.
        for name in options.keys() & {"out", "where"}:
            options[name] = _unwrap(options[name])
        return getattr(ufunc, method)(*_unwrap(inputs), **options)

    def __eq__(self, other: object) -> Any:
        """Compare each answer. Text is compared with the classes' names, also if these are numbers."""
        given = np.asarray(other)
        # These are NumPy's kinds for objects, and for strings of fixed and of variable length.
        is_text = given.dtype.kind in "OUT" and any(isinstance(one, str) for one in given.flat)
        answers = self._name_answers() if is_text else self._answers
        # An object with `iloc` is from pandas. It is not converted, so that the result keeps its index.
        return answers == (other if hasattr(other, "iloc") else given)

    def __ne__(self, other: object) -> Any:
        return ~(self == other)

    def __getattr__(self, name: str) -> Any:
        if name not in ARRAY_ATTRIBUTES:
            raise AttributeError(f"{type(self).__name__!r} object has no attribute {name!r}", name=name, obj=self)
        return getattr(self._answers, name)

    def to_numpy(self) -> Array:
        """Return the answers as an array of your own, as for `frame.groupby(predictions.to_numpy())`."""
        return np.array(self._answers)


def _unwrap(given: Any) -> Any:
    """Return an argument, or a tuple of them, with arrays in place of the objects that stand for them."""
    if type(given) is tuple:
        return tuple(map(_unwrap, given))
    return given._answers if isinstance(given, ArrayOperations) else given
