"""Write a site's policy, check its data, approve programs, run it and read its log."""
