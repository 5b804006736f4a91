"""Read labelled tables as clients' data, describe those of sites, and generate a task for them."""
