# The quick part of `make lint`, in the environment of `make install`. Enable it with: pre-commit install
repos:
  - repo: local
    hooks:
      - id: ruff-check
        name: ruff check
        entry: .venv/bin/ruff check --force-exclude
        language: system
        types_or: [python, pyi]
      - id: ruff-format
        name: ruff format
        entry: .venv/bin/ruff format --check --force-exclude
        language: system
        types_or: [python, pyi]
      - id: tree
        name: no addresses, machine paths or unsafe formats in the tree
        entry: .venv/bin/python -m pytest -q tests/unit/project/test_tree.py
        language: system
        pass_filenames: false
