"""A training job's program that copies the result of another job: `hand_out.py FROM TO`."""

import shutil
import sys

if __name__ == "__main__":
    shutil.copytree(sys.argv[1], sys.argv[2], dirs_exist_ok=True)
