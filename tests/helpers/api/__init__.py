"""The API without API Gateway, and requests for it."""
