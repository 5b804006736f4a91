"""`make test-aws`: run integration tests in a user's AWS account,
on stacks that are deployed for them and deleted afterwards.
"""
