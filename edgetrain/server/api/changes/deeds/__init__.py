"""What each action of the record of changes does, in words. Each module has a table `DEEDS` for its topic."""
