"""The rules shared by devices, the API and the publisher: keys, signatures, tokens, and roll-outs. No I/O."""
