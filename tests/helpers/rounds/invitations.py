"""A round that is open to devices."""

from edgetrain.contracts import ClientSettings, NumberFormat, OpenRound, StoredFile
from edgetrain.federated.invitations import compute_invited_share

FILE = StoredFile(key="x", sha256="0" * 64, size=1)
START = 1_000.0


def opened(*, seats: int, available: int, wait: float = 300, number: int = 1) -> OpenRound:
    return OpenRound(
        run_id="run",
        round=number,
        task="toy",
        secret="secret",
        task_token="token",
        goal=seats,
        seats=seats,
        share=compute_invited_share(seats, available),
        opened_at=START,
        deadline=START + wait,
        program=FILE,
        spec=FILE,
        weights=FILE,
        settings=ClientSettings(),
        number_format=NumberFormat(cohort_size=8, max_abs_delta=8.0, max_examples=1000, fraction_bits=20),
        max_examples=50,
        max_update_norm=None,
        seed=0,
    )
