package sim

import (
	"context"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// AddHeir adds a node with the address of another one, which must be dead or deleted.
func (w *World) AddHeir(name, of string) {
	w.t.Helper()
	ip := w.nodeIP(of)
	w.mu.Lock()
	w.ips["node "+name] = ip
	w.mu.Unlock()
	w.AddNode(name)
}

// Move takes a disk out of a node, and puts it into the bay of another node that belongs to a device name.
func (w *World) Move(from string, d *Disk, to, name string) {
	w.Pull(from, d.Name)
	d.Name, d.Path = name, "/dev/"+name
	d.Attach(d.Bus, PortOf(name))
	w.Put(to, d)
}

// ForgetNode deletes the Node of a dead machine, and its pods, as Kubernetes does. The machine keeps its disks.
func (w *World) ForgetNode(ctx context.Context, node string) error {
	err := w.c.Delete(ctx, &corev1.Node{Name: node})
	if client.IgnoreNotFound(err) != nil {
		return err
	}

	var pods corev1.PodList
	if err := w.c.List(ctx, &pods, client.InNamespace(w.ns)); err != nil {
		return err
	}
	for i := range pods.Items {
		if pods.Items[i].Spec.NodeName != node {
			continue
		}
		if err := w.end(ctx, &pods.Items[i]); client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	return nil
}

// Reinstall starts a dead machine with an empty dataDirHostPath. It registers again if its Node was deleted.
func (w *World) Reinstall(ctx context.Context, node string) error {
	w.mu.Lock()
	for store := range w.stores {
		if strings.HasSuffix(store, "@"+node) {
			w.lostStores.Lost[store] = true
		}
	}
	w.mu.Unlock()

	if err := w.Register(ctx, node, ""); err != nil {
		return err
	}
	w.Revive(node)
	return nil
}

// Register creates the Node of a machine unless it exists. The zone may be "".
func (w *World) Register(ctx context.Context, node, zone string) error {
	n := &corev1.Node{Name: node}
	n.Labels = map[string]string{corev1.LabelHostname: node}
	if zone != "" {
		n.Labels[corev1.LabelTopologyZone] = zone
	}
	return client.IgnoreAlreadyExists(w.c.Create(ctx, n))
}
