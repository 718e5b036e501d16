"""Searches the files *.log and *.out below the working directory for the passwords and private keys of the suites. These files have the logs and the
metrics of the brokers, and all output of the clients and tools."""
import base64
import re
from pathlib import Path

from tap import check, expect, run_all

SOURCES = Path(__file__).resolve().parent.parent
# Shorter passwords, such as "wrong", also occur in ordinary text.
PASSWORD = re.compile(rb'(?:password|secret|secret\.key|user_\w+)="?([\w+/-]{8,})(?![\w.(])')
PRIVATE_KEY = re.compile(rb"PRIVATE KEY-----\n([\w+/=\n]+)")


def read_files(folder, *suffixes):
    """Returns files by their paths, without the segments of topics."""
    paths = (path for path in folder.rglob("*") if path.suffix in suffixes and path.is_file())
    return {path: path.read_bytes() for path in paths if not re.fullmatch(r"\d{20}", path.stem)}


def find_secrets(text):
    # The second line of a key has private bytes, also that of a short elliptic-curve key.
    keys = (base64.b64decode(b"".join(lines.split())[64:88]) for lines in PRIVATE_KEY.findall(text))
    return {*PASSWORD.findall(text), *keys} - {b""}


def contains(text, secret):
    """Looks for a secret as it is, as hexadecimal digits, as Rust prints bytes, and in Base64 at each of the three alignments."""
    encoded = (base64.b64encode(secret[skip:][:(len(secret) - skip) // 3 * 3]) for skip in range(3))
    return any(form in text for form in (secret, secret.hex().encode(), str(list(secret))[1:-1].encode(), *encoded))


@check("the search finds a password and a key in all their forms")
def _():
    password, = find_secrets(b'required user_ann="ann-secret";')
    message = b"\0ann\0ann-secret"
    for leak in message, message.hex().encode(), str(list(message)).encode(), base64.b64encode(message):
        assert contains(leak, password), leak
    pem = b"PRIVATE KEY-----\n" + base64.encodebytes(bytes(range(138)))
    key, = find_secrets(pem)
    assert contains(pem.replace(b"\n", b""), key) and not contains(message, key)


@check("logs, metrics and errors contain no password and no private key")
def _():
    inputs = read_files(Path(), ".properties", ".pem", ".key") | read_files(SOURCES, ".properties", ".checks", ".py")
    secrets, outputs = set().union(*map(find_secrets, inputs.values())), read_files(Path(), ".log", ".out")
    print(f"{len(secrets)} secrets, {len(outputs)} files, {sum(map(len, outputs.values()))} bytes")
    assert secrets and outputs, "nothing to search"
    expect([], [(str(path), secret) for path, text in outputs.items() for secret in secrets if contains(text, secret)], "secrets")


run_all()
