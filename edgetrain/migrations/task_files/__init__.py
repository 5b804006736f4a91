"""Keep the behaviour of the task files that earlier releases have written or stored."""
