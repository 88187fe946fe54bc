// Package bucket implements "kubectl castellan bucket": it lists the buckets that deleted claims have left, gives them back,
// and purges them. It only edits their records and claims, and the operator does the rest.
package bucket

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/display"
	"github.com/castellan-storage/castellan/internal/storage/keptbuckets"
)

// Kept describes a kept bucket.
type Kept struct {
	// Name is what undelete and purge take. No other bucket has had it.
	Name   string `json:"name"`
	Bucket string `json:"bucket"`
	// Claim and Store are namespace/name.
	Claim string `json:"claim"`
	Store string `json:"store"`
	// Bytes and Objects are from the time when the claim was deleted.
	Bytes   uint64 `json:"bytes"`
	Objects uint64 `json:"objects"`
	// Expires is zero if the record has no valid time.
	Expires time.Time `json:"expires,omitzero"`
	// Retained means that the bucket stays in the store when its record expires.
	Retained bool `json:"retained,omitempty"`
	Purging  bool `json:"purging,omitempty"`
	// Message is what the operator reports, if the bucket is not just waiting for its expiry.
	Message string `json:"message,omitempty"`
}

// Listing is the result of List.
type Listing struct {
	Buckets []Kept `json:"buckets"`
}

// read returns the records of all kept buckets. With -n, it returns those whose claim or store is in that namespace.
func read(ctx context.Context, p *plugin.Plugin, target plugin.Target) ([]keptbuckets.Record, error) {
	records, err := keptbuckets.List(ctx, p.Client, "")
	if err != nil {
		return nil, plugin.Explain(err, "listing ObjectBuckets")
	}
	return slices.DeleteFunc(records, func(r keptbuckets.Record) bool {
		return target.Explicit && r.Claim().Namespace != target.Namespace && r.Store().Namespace != target.Namespace
	}), nil
}

// find returns the record with exactly this name. The names of buckets and claims are used again, so they select nothing:
// the error then lists the records that they may mean, each with the command verb.
func find(ctx context.Context, p *plugin.Plugin, target plugin.Target, verb, name string) (none keptbuckets.Record, _ error) {
	records, err := read(ctx, p, target)
	if err != nil {
		return none, err
	}

	var candidates []string
	for _, record := range records {
		if record.Name == name {
			return record, nil
		}
		if slices.Contains([]string{record.Bucket(), record.Claim().Name, record.Claim().String()}, name) {
			candidates = append(candidates, fmt.Sprintf("for %s:\n  kubectl castellan bucket %s %s", describe(record), verb, record.Name))
		}
	}
	if len(candidates) == 0 {
		return none, fmt.Errorf("no kept bucket is named %s: `kubectl castellan bucket ls` lists them", name)
	}
	return none, fmt.Errorf("other buckets may have had the name %s, so use the exact name\n%s", name, strings.Join(candidates, "\n"))
}

// describe says on one line which data a record keeps.
func describe(record keptbuckets.Record) string {
	bytes, objects := record.Size()
	return plugin.OneLine(fmt.Sprintf("bucket %s of claim %s, with %d object(s) and %s in store %s",
		record.Bucket(), record.Claim(), objects, kit.Bytes(float64(bytes)), record.Store()))
}

// List lists the kept buckets, the oldest first.
func List(ctx context.Context, p *plugin.Plugin, target plugin.Target) (Listing, error) {
	records, err := read(ctx, p, target)
	listing := Listing{Buckets: []Kept{}}
	for _, record := range records {
		kept := Kept{
			Name: record.Name, Bucket: record.Bucket(), Claim: record.Claim().String(), Store: record.Store().String(),
			Retained: record.Retained(), Purging: record.Purging(),
		}
		kept.Bytes, kept.Objects = record.Size()
		kept.Expires, _ = record.Expiry() // the operator's message names an invalid time
		if meta.IsStatusConditionFalse(record.Status.Conditions, names.ConditionOnSchedule) {
			kept.Message = meta.FindStatusCondition(record.Status.Conditions, names.ConditionOnSchedule).Message
		}
		listing.Buckets = append(listing.Buckets, kept)
	}
	return listing, err
}

// Render implements plugin.Result.
func (l Listing) Render(out io.Writer) error {
	page := display.NewPage(out)
	if len(l.Buckets) == 0 {
		page.Text("No bucket is kept.")
		return page.Err()
	}

	var rows []display.Row
	for _, kept := range l.Buckets {
		row := display.Row{
			Cells: []string{kept.Name, kept.Claim, plugin.Size(kept.Bytes), strconv.FormatUint(kept.Objects, 10), kept.purgeTime()},
			Notes: []string{plugin.OneLine("bucket " + kept.Bucket + " in store " + kept.Store)},
		}
		if kept.Message != "" {
			row.Notes = append(row.Notes, plugin.OneLine(kept.Message))
		}
		rows = append(rows, row)
	}
	page.Table(display.Columns("NAME", "CLAIM", "SIZE", "OBJECTS", "PURGED AT"), rows)
	return page.Err()
}

// purgeTime says when the bucket's objects are deleted.
func (k Kept) purgeTime() string {
	switch {
	case k.Retained:
		return "never"
	case k.Purging:
		return "now"
	case k.Expires.IsZero():
		return "unknown"
	}
	return k.Expires.UTC().Format("2006-01-02 15:04 UTC")
}
