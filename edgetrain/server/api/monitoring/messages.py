"""The API's responses about monitoring."""

from edgetrain.contracts import Contract
from edgetrain.contracts.drift import Attention
from edgetrain.contracts.schedules import ScheduleEntry


class MonitoringOverview(Contract):
    """What needs attention, and the schedules, by task."""

    attention: tuple[Attention, ...]
    schedules: tuple[ScheduleEntry, ...]
