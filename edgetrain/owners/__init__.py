"""What the owner of a site or a device does with it. The code that runs there is in `clients/`."""
