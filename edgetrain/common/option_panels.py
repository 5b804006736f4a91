"""The titles under which `--help` groups the data options."""

from typing import Final

SPLIT: Final = "Clients and test set"
DATASET: Final = "Public data sets"
FOLDERS: Final = "Your own data, one part per client"
TABLES: Final = "Tables"
TABLE_FORMS: Final = "How the tables are written"
IMAGES: Final = "Images"
RECORDINGS: Final = "Logs and sound"
PUBLIC: Final = "Public values, for private runs (docs/privacy.md)"
#: The panels of the help, in their order.
DATA_TOPICS: Final = (DATASET, FOLDERS, TABLES, TABLE_FORMS, IMAGES, RECORDINGS, SPLIT, PUBLIC)
