"""The code of tools/planted."""
