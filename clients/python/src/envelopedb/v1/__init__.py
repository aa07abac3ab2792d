"""The messages of the driver protocol. tools/generate.py writes the other files here."""
