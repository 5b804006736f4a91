"""An embedded cloud that injects faults."""
