"""TCP proxies on loopback: a firewall, a load balancer, or a long distance."""

import contextlib
import itertools
import queue
import socket
import threading
import time


def background(function, *arguments):
    threading.Thread(target=function, args=arguments, daemon=True).start()


class Gate:
    """Passes connections to the `ports` in turn. Use it in a with statement.

    A gate that is not `open` drops all bytes, and tells neither end. A connection that has lost
    bytes stays silent for good."""

    def __init__(self, *ports, round_trip_s=0.0):
        self.ports = itertools.cycle(ports)
        self.round_trip_s = round_trip_s
        self.open = True
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"

    def __enter__(self):
        background(self.accept)
        return self

    def __exit__(self, *_):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                background(self.serve, self.listener.accept()[0], next(self.ports))

    def serve(self, client, port):
        established = time.monotonic() + self.round_trip_s  # TCP's own handshake
        with client, contextlib.suppress(OSError):
            with socket.create_connection(("127.0.0.1", port)) as node:
                answers = threading.Thread(target=self.carry, args=(node, client, 0), daemon=True)
                answers.start()
                self.carry(client, node, established)
                answers.join()

    def carry(self, source, target, earliest):
        under_way = queue.Queue(1024)
        background(self.receive, source, under_way)
        intact = True
        with contextlib.suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            for sent, data in iter(under_way.get, None):
                due = max(sent, earliest) + self.round_trip_s / 2
                time.sleep(max(0, due - time.monotonic()))  # tidy: sleep because it is the distance
                intact = intact and self.open
                if intact:
                    target.sendall(data)
            if intact and self.open:
                target.shutdown(socket.SHUT_WR)

    @staticmethod
    def receive(source, under_way):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                under_way.put((time.monotonic(), data))
        under_way.put(None)
