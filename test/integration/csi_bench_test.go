package integration

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/csi/clusterconfig"
)

// BenchmarkCSILatency measures the time from a change of a ClientProfileReplication to
// config.json.
func BenchmarkCSILatency(b *testing.B) {
	const rounds = 200
	world := newCSIWorld(b)
	world.createProfiles("p")
	r := world.replication("r", replicationSpec{local: "p", remote: "start"})
	world.create(r)
	world.waitForConfig("p>start")

	changes, err := world.Watch(world.Context(), &corev1.ConfigMapList{}, client.InNamespace(world.ns))
	if err != nil {
		b.Fatal(err)
	}
	defer changes.Stop()

	var took []time.Duration
	for i := range rounds {
		remote := fmt.Sprintf("remote-%d", i)
		world.update(r, func(r *csiv1.ClientProfileReplication) { r.Spec.RemoteClientProfile = remote })
		started := time.Now()
		watchUntilConfigHas(changes.ResultChan(), `"`+remote+`"`)
		took = append(took, time.Since(started))
	}

	slices.Sort(took)
	b.Logf("%d changes: p50 %s, p99 %s, max %s", rounds, took[rounds/2], took[rounds*99/100], took[rounds-1])
	if took[rounds/2] > 5*time.Second {
		b.Errorf("half of the changes take more than %s", took[rounds/2])
	}
}

// watchUntilConfigHas waits until config.json contains text.
func watchUntilConfigHas(events <-chan watch.Event, text string) {
	for e := range events {
		if cm, ok := e.Object.(*corev1.ConfigMap); ok && strings.Contains(cm.Data[clusterconfig.ConfigKey], text) {
			return
		}
	}
}

// BenchmarkCSIProfiles measures the time to publish and report many profiles with one replication each.
func BenchmarkCSIProfiles(b *testing.B) {
	const profiles = 1000
	world := newCSIWorld(b)
	world.create(world.connection("c"))
	started := time.Now()
	var wg sync.WaitGroup
	for worker := range 10 {
		wg.Go(func() {
			for i := worker; i < profiles; i += 10 {
				world.create(
					world.profile(fmt.Sprintf("p%d", i)),
					world.replication(fmt.Sprintf("r%d", i), replicationSpec{local: fmt.Sprintf("p%d", i), remote: "remote", pools: []poolMapping{{Name: "rbd", RemoteID: "5"}}}),
				)
			}
		})
	}
	wg.Wait()
	creation := time.Since(started)

	deadline := time.Now().Add(5 * time.Minute)
	for {
		problem := world.unfinished(profiles)
		if problem == "" {
			break
		}
		if time.Now().After(deadline) {
			b.Fatal(problem)
		}
		time.Sleep(100 * time.Millisecond)
	}
	total := time.Since(started)

	// Count the operator's writes by method and resource.
	writes := map[string]int{}
	for _, line := range world.writesInNamespace() {
		parts := strings.Split(line, "/")
		kind := parts[0] + parts[slices.Index(parts, "namespaces")+2]
		if strings.HasSuffix(line, "/status") {
			kind += " status"
		}
		writes[kind]++
	}

	runtime.GC()
	var mem runtime.MemStats
	runtime.ReadMemStats(&mem)
	b.Logf("%d profiles with %d replications: made in %s, converged %s later; writes %v; heap %d MiB; config.json %d KiB",
		profiles, profiles, creation.Round(time.Millisecond), (total - creation).Round(time.Millisecond), writes, mem.HeapAlloc>>20, len(world.configMap().Data[clusterconfig.ConfigKey])>>10)
	world.expectNoWritesFor(2 * time.Second)
}

// unfinished describes what has not converged yet.
func (world *csiWorld) unfinished(n int) string {
	f, err := clusterconfig.Parse(world.configMap().Data[clusterconfig.ConfigKey])
	if err != nil || f.Len() != n {
		return fmt.Sprintf("%d records of %d (%v)", f.Len(), n, err)
	}
	for _, id := range f.IDs() {
		if r, _, err := f.Get(id); err != nil || r.ReplicationDestination == nil {
			return fmt.Sprintf("%s has no destination (%v)", id, err)
		}
	}

	var profiles csiv1.ClientProfileList
	var replications csiv1.ClientProfileReplicationList
	for _, list := range []client.ObjectList{&profiles, &replications} {
		if err := world.List(world.Context(), list, client.InNamespace(world.ns)); err != nil {
			return err.Error()
		}
	}
	for _, p := range profiles.Items {
		if p.Status.Phase != "Ready" || p.Status.ActiveReplication == "" || p.Status.Published == nil {
			return fmt.Sprintf("%s: %+v", p.Name, p.Status)
		}
	}
	for _, r := range replications.Items {
		if r.Status.Phase != "Ready" || r.Status.Published == nil {
			return fmt.Sprintf("%s: %+v", r.Name, r.Status)
		}
	}
	return ""
}
