"""Reads a node's directory as somebody would who has the master key: every file, also the recycled
and the dead parts, with every data key that is left. It follows docs/formats/keys-file.md and
wal.md, and shares no code with the product."""
import hmac
import os
import struct

from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

BLOCK = 4096


def derive(key, purpose, salt=b""):
    return hmac.digest(key, purpose + b"\0" + salt, "sha256")


def counter_mode(key, first_block, data):
    return Cipher(algorithms.AES(key), modes.CTR(first_block)).decryptor().update(data)


def data_keys(directory, master_file):
    with open(master_file, encoding="ascii") as file:
        master = bytes.fromhex(file.read())
    with open(os.path.join(directory, "keys"), "rb") as file:
        keys = file.read()
    count, = struct.unpack_from("<I", keys, 12)
    rows = AESGCM(master).decrypt(keys[24:36], keys[56:56 + 48 * count] + keys[36:52], None)
    return [rows[at + 16:at + 48] for at in range(0, len(rows), 48)]


def readings(data, keys):
    """The bytes as they are, and as each key decrypts them. No tag or checksum is asked for."""
    yield data
    for key in keys:
        if data.startswith(b"\x93QUORATE SEALED\n"):
            own = derive(derive(key, b"files"), b"file", data[24:40])
            yield counter_mode(own, bytes(16), data[BLOCK:])
        for at in range(0, len(data), BLOCK):
            if data.startswith(b"SEAL", at):
                length, = struct.unpack_from("<I", data, at + 36)
                yield counter_mode(derive(key, b"log"), data[at + 48:at + 60] + b"\0\0\0\2",
                                   data[at + 80:at + length])


def recoverable(directory, master_file, text):
    """The files that give the text away, as it is or in hex."""
    keys, forms = data_keys(directory, master_file), (text, text.hex().upper().encode())

    def has_text(path):
        try:
            with open(path, "rb") as file:
                return any(form in plain for plain in readings(file.read(), keys) for form in forms)
        except FileNotFoundError:  # of a running node
            return False
    paths = (os.path.join(top, name) for top, _, names in os.walk(directory) for name in names)
    return [path for path in paths if has_text(path)]
