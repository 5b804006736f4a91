"""What a deployment does each minute without an operator: it watches the fleet, advances roll-outs,
and runs schedules.
"""
