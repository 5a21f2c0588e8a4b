"""Call Services from a node, and print each request as a line of CSV.

Usage: python -m tests.e2e.clients.client SECONDS NAME=ADDRESS...

It stops after SECONDS, or at SIGTERM. Requests come from four addresses, time out after 2 s and are not retried.
Each Service gets two new connections per second, and one request per second over four keep-alive connections.
"""

import asyncio
import ipaddress
import json
import random
import signal
import subprocess
import sys
import time
from collections.abc import AsyncIterator

from tests.e2e.clients.measure import PERIOD_S, Mode
from tests.e2e.terminal import say

NODE, NODE_MAC = "node-3", "02:00:00:00:01:03"  # no action touches this node
SERVICE_NETWORK = ipaddress.ip_network("10.96.0.0/16")
SOURCES = ("10.50.0.101", "10.50.0.102", "10.50.0.103", "10.50.0.104")
TIMEOUT_S = 2

Connection = tuple[asyncio.StreamReader, asyncio.StreamWriter]


class Caller:
    """The client of one Service."""

    def __init__(self, name: str, address: str, end: float, stop: asyncio.Event) -> None:
        self.name, self.address, self.end, self.stop = name, address, end, stop

    async def open_new_connections(self, tasks: asyncio.TaskGroup) -> None:
        """Send requests on a fixed schedule, whether or not earlier ones have ended."""
        async for tick in self._ticks(PERIOD_S[Mode.NEW]):
            tasks.create_task(self._call(Mode.NEW, tick % len(SOURCES), None))

    async def keep_connection(self, source: int) -> None:
        connection = None
        async for _ in self._ticks(PERIOD_S[Mode.KEEP_ALIVE] * len(SOURCES)):
            connection = await self._call(Mode.KEEP_ALIVE, source, connection)

    async def _ticks(self, period_s: float) -> AsyncIterator[int]:
        first = time.time() + random.random() * period_s
        for tick in range(int((self.end - first) / period_s)):
            await asyncio.sleep(first + tick * period_s - time.time())
            if self.stop.is_set():
                return
            yield tick

    async def _call(self, mode: Mode, source: int, connection: Connection | None) -> Connection | None:
        """Send and log one request. Return the connection if it stays open."""
        if connection and (connection[0].at_eof() or connection[0].exception()):
            connection[1].close()  # like a pool, replace a connection that the server closed while it was idle
            connection = None
        start, pod = time.time(), None
        try:
            async with asyncio.timeout(TIMEOUT_S):
                if connection is None:
                    connection = await asyncio.open_connection(self.address, 80, local_addr=(SOURCES[source], 0))
                reader, writer = connection
                writer.write(b"GET / HTTP/1.1\r\nHost: lab\r\n\r\n")
                words = (await reader.readuntil(b"\r\n\r\n")).decode().split()
                outcome, pod = words[1], words[words.index("X-Pod:") + 1]
        except (OSError, EOFError) as error:
            outcome = type(error).__name__
        say(f"{start:.2f},{self.name},{mode},{source},{outcome},{pod or '-'}")
        if connection and (mode is Mode.NEW or pod is None):
            connection[1].close()
            return None
        return connection


def find_refusal(addresses: list[str], links: list[dict[str, str]], routes: list[dict[str, str]]) -> str | None:
    """Return the reason why requests could leave the sandbox, if any. *links* and *routes* come from ``ip -json``."""
    if not any(link.get("address") == NODE_MAC for link in links):
        return f"This is not the network namespace of {NODE}."
    if any(route["dst"] == "default" for route in routes):
        return "This network namespace has a default route."
    for address in addresses:
        if ipaddress.ip_address(address) not in SERVICE_NETWORK:
            return f"{address} is not the address of a Service."
    return None


async def call_services(addresses: dict[str, str], duration_s: float) -> None:
    stop = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop.set)
    async with asyncio.TaskGroup() as tasks:
        for name, address in addresses.items():
            caller = Caller(name, address, time.time() + duration_s, stop)
            tasks.create_task(caller.open_new_connections(tasks))
            for source in range(len(SOURCES)):
                tasks.create_task(caller.keep_connection(source))


def main(duration_s: str, *services: str) -> None:
    addresses = dict(service.split("=") for service in services)
    links = json.loads(subprocess.check_output(["ip", "-json", "link"]))
    routes = json.loads(subprocess.check_output(["ip", "-json", "route"]))
    refusal = find_refusal(list(addresses.values()), links, routes)
    if refusal:
        sys.exit(f"{refusal} No request was sent.")
    for source in SOURCES:
        subprocess.run(["ip", "address", "replace", f"{source}/24", "dev", "eth0"], check=True)
    asyncio.run(call_services(addresses, float(duration_s)))


if __name__ == "__main__":
    main(*sys.argv[1:])
