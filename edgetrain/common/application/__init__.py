"""Find the CDK application's files and the sources of each artifact, copy them,
and install the application's npm packages.
"""
