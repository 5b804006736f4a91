"""The null test: each kind of data by each entrance (docs/contributing/tests.md#the-null-test)."""
