"""The messages and records of *sites*: owners who train on their own data, in their AWS account or on a server."""
