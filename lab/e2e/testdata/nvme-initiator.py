"""An NVMe/TCP initiator with one I/O queue, after the NVMe over TCP transport specification.

Usage: nvme-initiator.py ADDRESS SUBSYSTEM write|read SEED
Writes 8 MiB that follow from SEED to namespace 1, or reads and compares them. Prints their SHA-256.
"""
import hashlib
import random
import socket
import struct
import sys
import time
import uuid

address, subsystem, verb, seed = sys.argv[1:]
HOST_ID = uuid.uuid4()
CHUNK = 8192  # fits into a capsule
BLOCK = 512
FABRICS, FLUSH, WRITE, READ = 0x7F, 0x00, 0x01, 0x02
CAPSULE, RESPONSE, DATA = 4, 5, 7


class Queue:
    def __init__(self, queue_id, controller):
        self.socket = socket.create_connection((address, 4420), timeout=60)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.stream = self.socket.makefile("rb")
        self.socket.sendall(struct.pack("<BBBBI", 0, 0, 128, 0, 128).ljust(128, b"\0"))
        self.receive()

        data = (HOST_ID.bytes + struct.pack("<H", controller)).ljust(256, b"\0")
        data += subsystem.encode().ljust(256, b"\0") + f"nqn.2014-08.org.nvmexpress:uuid:{HOST_ID}".encode()
        result, _ = self.command(FABRICS, 1, struct.pack("<HHH", 0, queue_id, 31), send=data.ljust(1024, b"\0"))
        self.controller = result & 0xFFFF

    def receive(self):
        kind, flags, _, offset, length = struct.unpack("<BBBBI", self.stream.read(8))
        return kind, flags, offset, self.stream.read(length - 8)

    def command(self, opcode, target, arguments, send=b"", expect=0):
        """target is a namespace, or the type of a fabrics command. Returns the result and the data that was read."""
        descriptor = struct.pack("<QI3xB", 0, len(send) or expect, 0x01 if send else 0x5A)
        entry = struct.pack("<BBHI16x", opcode, 0x40, 1, target) + descriptor + arguments.ljust(24, b"\0")
        self.socket.sendall(struct.pack("<BBBBI", CAPSULE, 0, 72, 72 if send else 0, 72 + len(send)) + entry + send)

        data = b""
        while True:
            kind, flags, offset, body = self.receive()
            if kind == DATA:
                data += body[offset - 8:]
                if flags & 0x08:  # success without a response
                    return 0, data
                continue
            result, status = struct.unpack("<Q6xH", body[:16])
            if kind != RESPONSE or status >> 1:
                sys.exit(f"command {opcode:#x}: PDU type {kind}, status {status >> 1:#x}")
            return result, data


admin = Queue(0, 0xFFFF)
admin.command(FABRICS, 0, struct.pack("<IIQ", 0, 0x14, 0x460001))  # enable the controller
while not admin.command(FABRICS, 4, struct.pack("<II", 0, 0x1C))[0] & 1:
    time.sleep(0.1)
io = Queue(1, admin.controller)

content = random.Random(seed).randbytes(8 << 20)
for start in range(0, len(content), CHUNK):
    chunk = content[start:start + CHUNK]
    where = struct.pack("<QH", start // BLOCK, CHUNK // BLOCK - 1)
    if verb == "write":
        io.command(WRITE, 1, where, send=chunk)
    elif io.command(READ, 1, where, expect=CHUNK)[1] != chunk:
        sys.exit(f"the data differs at byte {start}")
io.command(FLUSH, 1, b"")
print(hashlib.sha256(content).hexdigest())
