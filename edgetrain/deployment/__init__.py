"""Find, copy, package and synthesise the CDK application, and run it in the embedded cloud."""
