"""A relay for the links between servers, which connect to it with --peer-proxy. It records and can change bytes."""

import contextlib
import socket
import socketserver
import ssl
import threading
from collections.abc import Collection
from dataclasses import dataclass, field

# The id of the server that connects, and that of its peer.
Link = tuple[int, int]


@dataclass
class Recording:
    link: Link
    sent: bytearray = field(default_factory=bytearray)
    answered: bytearray = field(default_factory=bytearray)


class Relay(socketserver.ThreadingTCPServer):
    """Listens on a free loopback port, and connects only to `peer_ports` on loopback."""

    daemon_threads = True
    request_queue_size = 64

    def __init__(self, peer_ports: Collection[int]) -> None:
        super().__init__(("127.0.0.1", 0), _Connection)
        self.peer_ports = peer_ports
        self.address = f"127.0.0.1:{self.server_address[1]}"
        self.recordings: list[Recording] = []
        # One bit of the next bytes on this link is flipped.
        self.link_to_damage: Link | None = None
        # The relay answers these links itself, as a TLS server with a certificate.
        self.impostors: dict[Link, ssl.SSLContext] = {}
        # For each such connection, whether the server completed the handshake.
        self.deceptions: list[bool] = []
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def count(self, text: bytes) -> int:
        """How often the links have carried `text`, in either direction."""
        return sum(part.count(text) for seen in list(self.recordings) for part in (seen.sent, seen.answered))

    def size(self) -> int:
        return sum(len(seen.sent) for seen in list(self.recordings))


class _Connection(socketserver.BaseRequestHandler):
    server: Relay
    request: socket.socket

    def handle(self) -> None:
        with contextlib.suppress(OSError):
            line = b""
            while not line.endswith(b"\n"):
                if not (byte := self.request.recv(1)):
                    return
                line += byte
            _, source, target, address = line.split()
            link, port = (int(source), int(target)), int(address.rpartition(b":")[2])
            if impostor := self.server.impostors.get(link):
                self._pose(impostor)
            elif port in self.server.peer_ports:
                with socket.create_connection(("127.0.0.1", port)) as peer:
                    self._carry(Recording(link), peer)

    def _pose(self, impostor: ssl.SSLContext) -> None:
        try:
            impostor.wrap_socket(self.request, server_side=True).close()
            self.server.deceptions.append(True)
        except ssl.SSLError:
            self.server.deceptions.append(False)

    def _carry(self, recording: Recording, peer: socket.socket) -> None:
        self.server.recordings.append(recording)
        for end in (peer, self.request):
            end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        answers = threading.Thread(target=self._carry_answers, args=(recording, peer), daemon=True)
        answers.start()
        with contextlib.suppress(OSError):
            while chunk := self.request.recv(1 << 16):
                recording.sent += chunk
                if self.server.link_to_damage == recording.link:
                    self.server.link_to_damage = None
                    # More bytes could reset the connection before the peer's reason has returned.
                    peer.sendall(chunk[:-1] + bytes([chunk[-1] ^ 1]))
                    break
                peer.sendall(chunk)
            peer.shutdown(socket.SHUT_WR)
        answers.join()

    def _carry_answers(self, recording: Recording, peer: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while chunk := peer.recv(1 << 16):
                recording.answered += chunk
                self.request.sendall(chunk)
        with contextlib.suppress(OSError):
            self.request.shutdown(socket.SHUT_RDWR)
