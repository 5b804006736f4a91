"""Fit a new task with a sentence encoder to its table, and explain how the task reads free text (ADR 54).

The encoder is a *backbone* (`tasks/pretrained/sentences.py`), on whose features the task has one linear layer. That
layer is *solved* by the learner `Linear`, or else trained by steps. `proposals.py` writes the task's file.
"""

import json
import re
from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from edgetrain import limits
from edgetrain.common.text.names import listed
from edgetrain.common.text.option_words import option
from edgetrain.contracts.columns import NO_TOKEN
from edgetrain.datasets.tables.model_choice import TEXT_MODELS, ModelChoice
from edgetrain.datasets.tables.survey import TableSurvey
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.tables.row_features import count_features
from edgetrain.inputs.tables.tokens import Tokenizer
from edgetrain.tasks.backbones import tokenizer
from edgetrain.tasks.pretrained.table import HASHING, MINILM, MULTILINGUAL

#: A word of at least four letters that is no part of a code, an address, a hashtag or a user's name.
LONG_WORD: Final = re.compile(r"(?<![\w@#/.])[^\W\d_]{4,}(?![\w/@])")
#: Text is not English if the English encoder has a token for less than this share of its long words.
MIN_ENGLISH_SHARE: Final = 0.55
#: The milliseconds in which one core encodes a token, by the encoder's name.
TOKEN_MILLISECONDS: Final = {MINILM.name: 0.25, MULTILINGUAL.name: 0.5}
#: From this many minutes, a new task states its encoding time.
MIN_TOLD_MINUTES: Final = 1


def adapt_to_text(survey: TableSurvey, choice: ModelChoice) -> TableSurvey:
    """Return the survey with the chosen model for text. `Linear` solves an encoder's last layer if it can.

    Raises:
        DataFileInvalid: a column of free text is empty.
    """
    if not survey.is_sample and (empty := [name for name, texts in survey.text_samples.items() if not texts]):
        raise DataFileInvalid(
            f"the column {empty[0]} is empty in all rows: expected text, or another {option('text_column')}"
        )
    if choice.name not in TEXT_MODELS:
        return survey
    survey = replace(survey, text_model=choice.name, encoder=None if choice.name == HASHING else choice.name)
    if survey.encoder is None or survey.heads or not choice.may_solve:
        return survey
    outputs = len(survey.classes or survey.flags) or 1
    features = count_features(survey.columns)
    # A layer that `Linear` cannot refine would have its features folded.
    has_room = outputs <= limits.MAX_LINEAR_OUTPUTS and features <= limits.MAX_REFINED_FEATURES
    return replace(survey, is_solved=has_room and outputs * features <= limits.MAX_REFINED_WEIGHTS)


def explain_texts(survey: TableSurvey) -> list[str]:
    """Return sentences on how the task reads its columns of free text."""
    if survey.encoder is None:
        return [
            f"The words of {one.name} are hashed into {one.buckets:,} inputs. "
            "More `buckets` tell more words apart, and take more memory."
            for one in survey.columns.texts
        ]
    own = tokenizer(survey.encoder)
    cut = []
    foreign = []
    tokens = 0.0
    for name, texts in survey.text_samples.items():
        if not texts:
            continue
        # One more token shows whether a text exceeds the limit.
        lengths = (replace(own, length=own.length + 1).encode(texts) != NO_TOKEN).sum(1)
        tokens += survey.rows * lengths.mean()
        if share := (lengths > own.length).mean():
            cut.append(f"about {max(round(100 * share), 1)} % of those in {name}")
        if survey.encoder == MINILM.name and not _is_english(texts, own):
            foreign.append(name)
    reasons = [
        f"The encoder reads the first {own.length} tokens of a text{f', which cuts {listed(cut)}' if cut else ''}. "
        "All its words are hashed, too, and an empty cell is an empty text."
    ]
    if foreign:
        remedy = f"try {option('model', MULTILINGUAL.name)} with a new task name"
        reasons.append(f"The text in {listed(foreign)} does not look English, so {remedy}.")
    minutes = tokens * TOKEN_MILLISECONDS[survey.encoder] / 60_000
    if minutes >= MIN_TOLD_MINUTES and not survey.is_sample:
        reasons.append(f"Encoding all texts takes one core about {minutes:,.0f} min, and later runs reuse the result.")
    return reasons


def _is_english(texts: Sequence[str], english: Tokenizer) -> bool:
    """Return False if the texts evidently have another language, whose words this tokenizer takes apart."""
    vocabulary = json.loads(english.file)["model"]["vocab"]
    words = [word.lower() for text in texts for word in LONG_WORD.findall(text)]
    return sum(word in vocabulary for word in words) >= MIN_ENGLISH_SHARE * len(words)
