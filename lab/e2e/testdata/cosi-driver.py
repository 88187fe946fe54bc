#!/usr/bin/python3
"""Stands in for the COSI driver or, without arguments, for its sidecar."""
import os
import signal
import socket
import ssl
import sys
import urllib.request

signal.signal(signal.SIGTERM, lambda *_: sys.exit())
if sys.argv[1:] == ["--driver-prefix=rook-ceph"]:
    server = socket.socket(socket.AF_UNIX)
    server.bind("/var/lib/cosi/cosi.sock")  # fails on a stale socket, as the driver does
    server.listen()
    while server.accept()[0].recv(5) != b"crash":
        pass
    sys.exit(1)

account = "/var/run/secrets/kubernetes.io/serviceaccount/"
for resource in "buckets", "bucketaccesses":
    url = f"https://{os.environ['KUBERNETES_SERVICE_HOST']}/apis/objectstorage.k8s.io/v1alpha1/{resource}"
    request = urllib.request.Request(url, headers={"Authorization": "Bearer " + open(account + "token").read()})
    urllib.request.urlopen(request, context=ssl.create_default_context(cafile=account + "ca.crt"), timeout=30)
print("authorized", flush=True)
signal.pause()
