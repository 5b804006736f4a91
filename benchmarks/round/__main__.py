"""`python -m benchmarks.round` measures a round in the embedded cloud."""

from benchmarks.round.embedded import main

if __name__ == "__main__":
    main()
