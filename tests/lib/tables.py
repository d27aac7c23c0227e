"""The files of a node's store."""

from pathlib import Path


def damage_largest_table(node):
    """Flips a bit in a block of rows, which no start reads. Returns the file's name."""
    path = max(Path(node.dir, "store").glob("*.sst"), key=lambda p: p.stat().st_size)
    with path.open("r+b") as file:
        at = file.seek(path.stat().st_size // 2)
        byte = file.read(1)[0]
        file.seek(at)
        file.write(bytes([byte ^ 1]))
    return path.name
