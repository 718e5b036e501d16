"""Azurite, Microsoft's emulator of Azure Blob Storage, on loopback and without telemetry."""

import base64
import hmac
import re
import shutil
from pathlib import Path
from typing import Self
from urllib.parse import urlencode

from harness import install
from harness.processes import Process, http, ports

ACCOUNT = "test"
KEY = b"dummy-secret"
PACKAGE = Path(__file__).with_name("azurite")


def install_package(folder: Path) -> None:
    shutil.copytree(PACKAGE, folder)
    install.fetch("npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--prefix", folder)


def signature(rights: str = "rwlc") -> str:
    """The query of a shared access signature for the whole account."""
    fields = {"sp": rights, "ss": "b", "srt": "sco", "st": "", "se": "2999-01-01T00:00:00Z", "sip": "", "spr": ""}
    fields["sv"] = "2019-12-12"
    signed = "\n".join([ACCOUNT, *fields.values(), ""])
    fields["sig"] = base64.b64encode(hmac.digest(KEY, signed.encode(), "sha256")).decode()
    return urlencode({name: value for name, value in fields.items() if value})


class Azurite(Process):
    """`variables` gives a client its address and its key."""

    def __init__(self, folder: Path) -> None:
        [self.port] = ports(1)
        self.endpoint = f"http://127.0.0.1:{self.port}/{ACCOUNT}"
        key = base64.b64encode(KEY).decode()
        self.variables = {
            "AZURE_STORAGE_ENDPOINT": self.endpoint,
            "AZURE_STORAGE_ACCOUNT_NAME": ACCOUNT,
            "AZURE_STORAGE_ACCOUNT_KEY": key,
        }

        installed = install.once("azurite", (PACKAGE / "package-lock.json").read_text(), install_package)
        command = [installed / "node_modules/.bin/azurite-blob", "--disableTelemetry", "--inMemoryPersistence"]
        command += ["--blobHost", "127.0.0.1", "--blobPort", self.port]
        super().__init__(command, folder / "azurite.log", {"AZURITE_ACCOUNTS": f"{ACCOUNT}:{key}"}, folder)

    def start(self) -> Self:
        super().start()
        self.wait_for_port(self.port)
        return self

    def create_container(self, name: str) -> None:
        status, body = http("PUT", f"{self.endpoint}/{name}?restype=container&{signature()}")
        assert status == 201, body

    def blobs(self, container: str) -> list[str]:
        """The first 5,000 names."""
        status, body = http("GET", f"{self.endpoint}/{container}?restype=container&comp=list&{signature()}")
        assert status == 200, body
        return re.findall("<Name>(.*?)</Name>", body)
