# Adds to the current directory what Rook expects of a Ceph image, and Debian's build lacks.
mkdir -p usr/local/bin

# Rook asks for the version of device-mapper, which the lab's ordinary nodes do not have.
cat >usr/local/bin/dmsetup <<'END'
#!/bin/sh
[ "$1" = version ] || exec /usr/sbin/dmsetup "$@"
END

# Rook runs an exporter on every node. Debian does not package it.
cat >usr/local/bin/ceph-exporter <<'END'
#!/bin/sh
trap 'exit 0' TERM
sleep infinity &
wait
END

chmod 755 usr/local/bin/*
