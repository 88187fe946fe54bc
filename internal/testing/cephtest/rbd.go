package cephtest

import (
	"encoding/binary"
	"fmt"
	"maps"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Image is an RBD image as PutImage makes it.
type Image struct {
	Pool, Namespace, Name string
	// Mirrored registers the image for mirroring.
	Mirrored bool
	// Size is in bytes.
	Size uint64
}

// PutImage writes the objects by which an image is found, as librbd does, and returns the image's
// id. The pool must exist.
func (c *Cluster) PutImage(i Image) (id string) {
	c.t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.putImage(i)
}

func (c *Cluster) putImage(i Image) (id string) {
	id = strings.ReplaceAll(c.uuid(), "-", "")[:12]
	c.put(i.Pool, i.Namespace, "rbd_id."+i.Name, rbdString(id), nil)
	c.put(i.Pool, i.Namespace, "rbd_header."+id, nil, map[string][]byte{
		"object_prefix": rbdString("rbd_data." + id), "size": binary.LittleEndian.AppendUint64(nil, i.Size), "order": {22},
		"create_timestamp": binary.LittleEndian.AppendUint64(nil, uint64(c.now.Unix())),
	})
	c.put(i.Pool, i.Namespace, "rbd_directory", nil, map[string][]byte{"name_" + i.Name: rbdString(id), "id_" + id: rbdString(i.Name)})
	if i.Mirrored {
		c.put(i.Pool, i.Namespace, "rbd_mirroring", nil, map[string][]byte{"image_" + id: rbdMirror(c.uuid())})
	}
	return id
}

// SetImageLoads sets what "rbd perf image stats" reports: writes, reads, bytes written and read per second, and the
// latencies of writes and reads in nanoseconds, by the name of an image in a pool.
func (c *Cluster) SetImageLoads(pool string, loads map[string][6]float64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.busyPool, c.imageLoads = pool, loads
}

func (c *Cluster) imageStats(args) reply {
	pools, stats := obj{}, []obj{}
	for name, load := range c.imageLoads {
		pools["0"], stats = c.busyPool, append(stats, obj{"0/" + name: load})
	}
	return jsonReply(obj{
		"stat_descriptors": []string{"write_ops", "read_ops", "write_bytes", "read_bytes", "write_latency", "read_latency"},
		"pool_descriptors": pools, "stats": stats,
	})
}

// PutGroup writes the objects of an RBD group as librbd does. members are ids of images
// by the id of their pool.
func (c *Cluster) PutGroup(pool, namespace, name string, members map[int][]string) {
	c.t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	id := strings.ReplaceAll(c.uuid(), "-", "")[:12]
	c.put(pool, namespace, "rbd_group_directory", nil, map[string][]byte{"name_" + name: rbdString(id), "id_" + id: rbdString(name)})
	kv := map[string][]byte{"snap_seq": make([]byte, 8)}
	for p, images := range members {
		for _, image := range images {
			kv[fmt.Sprintf("image_%016x_%s", p, image)] = []byte{0} // attached
		}
	}
	c.put(pool, namespace, "rbd_group_header."+id, nil, kv)
}

// PoolID returns the id of a pool.
func (c *Cluster) PoolID(name string) int {
	c.t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.findPool(name)
	if p == nil {
		c.t.Fatalf("there is no pool %s", name)
		return 0
	}
	return p.id
}

func (c *Cluster) put(pool, namespace, name string, data []byte, omap map[string][]byte) {
	c.t.Helper()
	if c.findPool(pool) == nil {
		c.t.Fatalf("there is no pool %s", pool)
	}
	at := ceph.Object{Pool: pool, Namespace: namespace, Name: name}
	x := c.objects[at]
	if x == nil {
		x = &object{omap: map[string][]byte{}}
		c.objects[at] = x
	}
	if data != nil {
		x.data = data
	}
	maps.Copy(x.omap, omap)
}

// rbdString is a string in Ceph's encoding.
func rbdString(s string) []byte {
	return append(binary.LittleEndian.AppendUint32(nil, uint32(len(s))), s...)
}

// rbdMirror is the entry of an image for which mirroring is on.
func rbdMirror(global string) []byte {
	body := append(rbdString(global), 1, 1) // enabled, by snapshots
	return append(binary.LittleEndian.AppendUint32([]byte{2, 1}, uint32(len(body))), body...)
}
