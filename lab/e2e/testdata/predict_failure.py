"""Makes a disk of the driver scsi_debug predict its own failure: predict_failure.py DEVICE.

It sets the TEST bit of the SCSI mode page for informational exceptions.
"""
import array
import fcntl
import os
import struct
import sys

SG_IO = 0x2285
TO_DEVICE = -2
TIMEOUT_MS = 20000
# The layout of struct sg_io_hdr in <scsi/sg.h>, up to and from its field status.
REQUEST, RESULT = 'iiBBHIPPPIIiP', 'BBBBHHiII4x'

# An empty header, then the page 0x1c with the TEST bit, to be reported on request.
page = array.array('B', [0, 0, 0, 0, 0x1c, 0x0a, 0x04, 0x06] + [0] * 8)
mode_select = array.array('B', [0x15, 0x10, 0, 0, len(page), 0])
sense = array.array('B', [0] * 32)


def address(buffer):
    return buffer.buffer_info()[0]


disk = os.open(sys.argv[1], os.O_RDONLY)
request = struct.pack(REQUEST, ord('S'), TO_DEVICE, len(mode_select), len(sense), 0, len(page),
                      address(page), address(mode_select), address(sense), TIMEOUT_MS, 0, 0, 0)
# A disk rejects one command for each event that it has yet to report, such as its power-on.
for _ in range(3):
    header = bytearray(request + bytes(struct.calcsize(RESULT)))
    fcntl.ioctl(disk, SG_IO, header)
    status = header[len(request)]
    if status == 0:
        sys.exit()
sys.exit(f'MODE SELECT has failed with the status {status} and the sense data {sense.tobytes().hex()}')
