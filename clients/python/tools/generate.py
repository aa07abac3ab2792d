"""Writes the Python code for the protocol's schema into src/, or into the directory given."""

import subprocess
import sys
from pathlib import Path

PROJECT = Path(__file__).resolve().parents[1]

if __name__ == "__main__":
    target = sys.argv[1] if len(sys.argv) > 1 else PROJECT / "src"
    protoc = [sys.executable, "-m", "grpc_tools.protoc", f"--proto_path={PROJECT.parents[1] / 'proto'}"]
    outputs = [f"--python_out={target}", f"--pyi_out={target}"]
    subprocess.run([*protoc, *outputs, "envelopedb/v1/envelopedb.proto"], check=True)
