"""Stands in for ceph-nvmeof. It uses its configuration and its key as the gateway does, and listens
on its ports. It sends no beacons and serves no NVMe."""
import configparser
import json
import socket
import sys

import rados
import rbd

assert sys.argv[1] == "-c"
config = configparser.ConfigParser()
config.read(sys.argv[2])
gateway, ceph = config["gateway"], config["ceph"]
json.loads(config["spdk"]["transport_tcp_options"])

with rados.Rados(conffile=ceph["config_file"], rados_id=ceph["id"]) as cluster:
    def mon(prefix, **args):
        return cluster.mon_command(json.dumps(dict(args, prefix=prefix)), b"")

    group = json.loads(mon("nvme-gw show", pool=ceph["pool"], group=gateway["group"])[1])
    assert gateway["name"] in [g["gw-id"] for g in group["Created Gateways:"]], "not registered"
    assert mon("auth ls")[0] != 0, "the user is an administrator"
    with cluster.open_ioctx(ceph["pool"]) as pool:
        pool.write_full(f"nvmeof.{gateway['group']}.state", b"")
        if gateway["name"] not in rbd.RBD().list(pool):
            rbd.RBD().create(pool, gateway["name"], 4096)
        with rbd.Image(pool, gateway["name"]) as image:
            image.write(b"data", 0)

idle = [socket.create_server(("", port)) for port in (4420, 10008)]  # I/O and metrics
server = socket.create_server((gateway["addr"], gateway.getint("port")))
while True:
    with server.accept()[0] as connection:
        try:
            connection.sendall(socket.gethostname().encode())
        except ConnectionError:
            pass  # a probe
