#!/bin/bash
# Usage: contract-ceph.sh OBJECTSTORE OSDS MON...
# Starts a Ceph cluster on the loopback interface of this container, with each OSD on a CRUSH host of its own.
set -euo pipefail
objectstore=$1 osds=$2
shift 2

fsid=$(</proc/sys/kernel/random/uuid)
ring=/etc/ceph/ceph.client.admin.keyring
mkdir -p /contract/{run,log,mgr.x} /etc/ceph
cd /contract

hosts=() map=()
for mon; do
	port=$((3300 + ${#hosts[@]}))
	hosts+=("[v2:127.0.0.1:$port,v1:127.0.0.1:$((port + 3489))]")
	map+=(--addv "$mon" "${hosts[-1]}")
done
(IFS=, && echo "${hosts[*]}") >mon-host

cat >/etc/ceph/ceph.conf <<CONF
[global]
fsid = $fsid
mon_host = $(<mon-host)
run_dir = /contract/run
log_file = /contract/log/\$name.log
mon_cluster_log_to_file = false
mon_data = /contract/\$name
mgr_data = /contract/\$name
osd_data = /contract/\$name
mon_data_avail_warn = 5
mon_data_avail_crit = 2
osd_pool_default_size = $((osds < 3 ? 1 : 3))
osd_pool_default_pg_num = 8
osd_pool_default_pg_autoscale_mode = off
# Debian's default is relative to the working directory.
osd_class_dir = $(ls -d /usr/lib/x86_64-linux-gnu/rados-classes 2>/dev/null || echo /usr/lib64/rados-classes)
osd_mclock_skip_benchmark = true
osd_objectstore = $objectstore
bluestore_block_size = 10G
# The rest only shortens waits.
paxos_propose_interval = 0.02
paxos_min_wait = 0.005
mon_election_timeout = 2
mon_tick_interval = 1
mgr_stats_period = 1
mgr_tick_period = 1
mds_beacon_interval = 1
osd_op_queue = wpq
osd_recovery_sleep_hdd = 0
osd_delete_sleep_hdd = 0
mgr_initial_modules = nfs mirroring snap_schedule
mgr_disabled_modules = restful rook selftest test_orchestrator smb influx telegraf insights alerts localpool osd_perf_query stats osd_support rgw zabbix cli_api hello feedback k8sevents cephadm nvmeof mds_autoscaler iostat diskprediction_local
[osd]
public_addr = 127.0.0.1
crush_location = root=default host=host\$id
CONF

ceph-authtool -C $ring -g -n client.admin --cap mon 'allow *' --cap mgr 'allow *' --cap osd 'allow *' --cap mds 'allow *'
ceph-authtool -C mgr.x/keyring -g -n mgr.x --cap mon 'allow profile mgr' --cap osd 'allow *' --cap mds 'allow *'
ceph-authtool -C mon.keyring -g -n mon. --cap mon 'allow *'
cat $ring mgr.x/keyring >>mon.keyring
monmaptool --create --fsid "$fsid" "${map[@]}" monmap
for mon; do
	ceph-mon -i "$mon" --mkfs --monmap monmap --keyring mon.keyring
	ceph-mon -i "$mon"
done
ceph-mgr -i x

for ((id = 0; id < osds; id++)); do
	uuid=$(</proc/sys/kernel/random/uuid)
	mkdir osd.$id
	ceph-authtool -C osd.$id/keyring -g -n osd.$id
	echo "{\"cephx_secret\": \"$(ceph-authtool osd.$id/keyring -p -n osd.$id)\"}" | ceph osd new "$uuid" $id -i -
	ceph-osd -i $id --mkfs --osd-uuid "$uuid"
	ceph-osd -i $id
done

ceph config set mon mon_allow_pool_delete true
ceph config set mon mon_allow_pool_size_one $((osds < 3))
until ceph osd stat | grep -q " $osds up" && ceph osd pool ls | grep -qx .mgr; do sleep 0.5; done
