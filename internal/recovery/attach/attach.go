// Package attach gives the volumes and buckets that Ceph has, and Kubernetes has forgotten, back to claims. The restore and
// the plugin's volume commands both use it. Only kubernetes.go reads and writes; the plans are pure.
//
// A claim is a PVC or a bucket claim. The "recorded claim" of a volume is the PVC that the CSI driver has noted in Ceph, and
// that of a bucket follows from its user's name. This is only a hint: the data may have been bound to another claim since, and
// a node can forge a volume's record. So two rules apply:
//   - Data is attached without the user's choice only if its recorded claim exists, and no other data could be that claim's.
//   - The user's decision about one volume or bucket never settles another. If two volumes could be a PVC's and the user
//     skips one, the other stays undecided.
package attach

import (
	"cmp"
	"fmt"
	"strings"
	"text/tabwriter"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube/cli"
)

// Choices are the user's decisions.
type Choices struct {
	// Attach has the claims of images, subvolumes and buckets, by their names in Ceph.
	Attach map[string]types.NamespacedName
	// Skip has what is to get no claim: images, subvolumes, buckets, and the places of volumes as in provisioned.Place.
	Skip []string
	// AsRecorded is --attach-as-recorded: the user vouches that the recorded claims are right. If several volumes or buckets have
	// the same recorded claim, they stay undecided all the same.
	AsRecorded bool
}

// Plan is what happens to the volumes or buckets that have no claim, and to the claims that have no data.
type Plan struct {
	// Rows are for the user.
	Rows []Row
	// Pins has the name of the PersistentVolume that each pending PVC gets. A PVC that names its volume is never
	// provisioned, so the pins are written first.
	Pins map[types.NamespacedName]string
	// Create has the PersistentVolumes and ObjectBuckets.
	Create []client.Object
}

// Claims returns the claim of each row with an action.
func (p Plan) Claims(action Action) (claims []string) {
	for _, row := range p.Rows {
		if row.Action == action {
			claims = append(claims, row.Claim)
		}
	}
	return claims
}

// Has reports whether any row has an action.
func (p Plan) Has(action Action) bool { return len(p.Claims(action)) > 0 }

// Row says what happens to a volume or bucket, or to a claim that gets none.
type Row struct {
	Action Action
	// Claim is NAMESPACE/NAME, in which a part that is not known is "?". For an undecided bucket it may list several.
	Claim string
	// Stored says where the data is, and Detail what else the user should know. Either may be "".
	Stored, Detail string
	// Used, UseUnknown, Created and Written are as in provisioned.Volume.
	Used             uint64
	UseUnknown       bool
	Created, Written time.Time
}

// Action is what happens to a volume, a bucket or a claim.
type Action string

// The actions.
const (
	// Attach binds a volume or bucket to its claim.
	Attach Action = "attach"
	// Reserve keeps a volume or bucket for a claim that does not exist yet.
	Reserve Action = "reserve"
	// Undecided leaves a volume or bucket in Ceph until the user names its claim, or skips it.
	Undecided Action = "undecided"
	// Hold means that a pending claim must get no new volume or bucket, because its data may be among the undecided.
	Hold Action = "hold"
	// Empty means that a claim gets a new volume or bucket.
	Empty Action = "new, empty"
)

// FormatTime formats the time of a creation or a write for a table.
func FormatTime(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.UTC().Format("2006-01-02 15:04")
}

// Table returns the lines of a table of the rows. The name in Ceph and the detail are too long for a terminal beside the
// other cells, so they go below their row. Names in Ceph may hold anything, so each cell is made one line.
func (p Plan) Table() []string {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(table, "ACTION\tCLAIM\tUSED\tCREATED\tWRITTEN")

	for _, row := range p.Rows {
		used := "-"
		if row.UseUnknown {
			used = "?"
		} else if row.Stored != "" {
			used = kit.Bytes(float64(row.Used))
		}
		cells := []string{string(row.Action), cli.OneLine(row.Claim), used, FormatTime(row.Created), FormatTime(row.Written)}
		_, _ = fmt.Fprintln(table, strings.Join(cells, "\t"))
	}
	_ = table.Flush() // a Builder does not fail

	aligned := strings.Split(text.String(), "\n")
	lines := []string{aligned[0]}
	for i, row := range p.Rows {
		lines = append(lines, aligned[1+i])
		if row.Stored != "" {
			lines = append(lines, "  stored as "+cli.OneLine(row.Stored))
		}
		if row.Detail != "" {
			lines = append(lines, "  "+cli.OneLine(row.Detail))
		}
	}
	return lines
}

// mayOwn reports whether data may belong to a claim, given its recorded claim, in which unknown parts are "". It allows for the
// two usual ways in which data changes its claim: to any name in the same namespace, or to the same name in another namespace.
func mayOwn(claim, recorded types.NamespacedName) bool {
	return recorded.Namespace == "" || recorded.Namespace == claim.Namespace || recorded.Name == claim.Name
}

// DescribeClaim formats a recorded claim as in Row.Claim.
func DescribeClaim(claim types.NamespacedName) string {
	return cmp.Or(claim.Namespace, "?") + "/" + cmp.Or(claim.Name, "?")
}

func compareKeys(a, b types.NamespacedName) int { return strings.Compare(a.String(), b.String()) }
