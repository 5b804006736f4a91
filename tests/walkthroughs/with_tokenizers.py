"""Print whether each form of a `text_input` gives the tokens of Transformers' own call, for the texts in a CSV file."""

import csv
import json
import sys
import tempfile
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import tokenizers
from transformers import AutoTokenizer

from edgetrain.models.runtime.token_inputs import Tokens, read_pad_id
from edgetrain.tasks.files.text_input import read_text_input

LENGTH = 16
with Path(sys.argv[1]).open(encoding="utf-8", newline="") as file:
    texts = [row["text"] for row in csv.DictReader(file)]
found = {}
for name in ("sentence-transformers/all-MiniLM-L6-v2", "FacebookAI/roberta-base"):
    own = AutoTokenizer.from_pretrained(name)
    with tempfile.TemporaryDirectory() as folder:
        own.save_pretrained(folder)
        wanted = own(texts, padding="max_length", truncation=True, max_length=LENGTH)
        bare = tokenizers.Tokenizer.from_file(f"{folder}/tokenizer.json")
        for form, given in {"name": name, "object": own, "bare": bare, "folder": ".", "file": "tokenizer.json"}.items():
            module = SimpleNamespace(text_input={"tokenizer": given, "length": LENGTH})
            tokenizer = read_text_input(module, Path(folder)).tokenizer
            arrays = Tokens.of_examples(tokenizer.encode(texts), read_pad_id(tokenizer), LENGTH).convert()
            found[f"{name} as {form}"] = all(np.array_equal(wanted[key], array) for key, array in arrays.items())
json.dump(found, sys.stdout)
