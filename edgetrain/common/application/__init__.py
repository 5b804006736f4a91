"""Find the CDK application's files and each artifact's sources, copy them, and install its npm packages."""
