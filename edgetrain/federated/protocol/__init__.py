"""What a round and its clients agree on (docs/protocol.md): its terms, the features that they require, and the formats of updates."""
