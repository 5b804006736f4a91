"""What the operator's Lambda functions do: run rounds and central trainings, answer the API, and watch the fleet."""
