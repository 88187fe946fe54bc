package config

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/cluster/options"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/cephconf"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// nodePrefix precedes the node name in the name of a per-node ConfigMap.
const nodePrefix = podspec.ConfigOverride + "-"

// Override is a per-node or cluster-wide ceph.conf ConfigMap.
type Override struct{ Name, Conf string }

// readOverride returns the cluster-wide ConfigMap, or nil. The cache has it only if the operator created it.
func (c *Controller) readOverride(ctx context.Context, namespace string) (*corev1.ConfigMap, error) {
	key := kit.Key{Namespace: namespace, Name: podspec.ConfigOverride}
	cached, err := kube.Lookup[corev1.ConfigMap](ctx, c.Cache, key)
	if err != nil {
		return cached, err
	}
	if cached != nil {
		return cached, nil
	}
	return kit.Unwatched(ctx, "override", func() (*corev1.ConfigMap, error) { return kube.Lookup[corev1.ConfigMap](ctx, c.Live, key) })
}

// needsNewline reports whether the override may be edited, and lacks only a final newline. cm may be nil.
func needsNewline(cm *corev1.ConfigMap) bool {
	if cm == nil || kube.Skipped(cm) || ptr.Deref(cm.Immutable, false) {
		return false
	}
	return errors.Is(cephconf.Check(cm.Data[pods.OverrideKey]), cephconf.ErrNoFinalNewline)
}

// withNewline adds an edit of the user's ConfigMap to plan, because pods, also adopted ones, mount it directly.
// The edit may be denied or reverted, so it goes into a kit.Each, where its failure does not stop the other actions.
func withNewline(plan kit.Plan, cm *corev1.ConfigMap) kit.Plan {
	what := "adding the final newline that Ceph needs to ConfigMap " + cm.Name
	each := kit.Each{kit.WithEvent{
		Then:  kit.Edit(what, cm, func(cm *corev1.ConfigMap) { cm.Data[pods.OverrideKey] += "\n" }),
		Event: kit.Event{Reason: "ConfigOverrideCompleted", Message: what + "; add it to your manifest too"},
	}}
	if len(plan.Do) > 0 {
		each = append(each, kit.Sequence{What: kit.Each(plan.Do).String(), Steps: plan.Do})
	}

	plan.Do = []kit.Action{each}
	plan.Await(&kit.Wait{Reason: kit.ReasonInProgress, Message: what, For: time.Second})
	return plan
}

// setting is one line of a ceph.conf.
type setting struct{ section, name, value string }

// parseConf parses a ceph.conf: sections, "key = value", # and ; comments, and backslash
// continuations. bad holds the numbers of invalid lines.
func parseConf(conf string) (out []setting, bad []int) {
	section := "global"
	for i, line := range joinContinuedLines(conf) {
		line = strings.TrimSpace(line)
		at := strings.IndexAny(line, "#;")
		startsComment := at == 0 || (at > 0 && (line[at-1] == ' ' || line[at-1] == '\t'))
		if startsComment {
			line = strings.TrimSpace(line[:at])
		}

		if line == "" {
			continue
		}

		if header, ok := strings.CutPrefix(line, "["); ok {
			header, ok = strings.CutSuffix(header, "]")
			if !ok || strings.TrimSpace(header) == "" {
				bad = append(bad, i+1)
				continue
			}
			section = strings.TrimSpace(header)
			continue
		}

		key, value, ok := strings.Cut(line, "=")
		key = options.Normalize(key)
		if !ok || key == "" {
			bad = append(bad, i+1)
			continue
		}

		value = strings.TrimSpace(value)
		last := len(value) - 1
		isQuoted := last >= 1 && (value[0] == '"' || value[0] == '\'') && value[last] == value[0]
		if isQuoted {
			value = value[1:last]
		}
		out = append(out, setting{section: section, name: key, value: value})
	}
	return out, bad
}

// joinContinuedLines splits conf into lines, and appends each continuation to the line on which its setting begins. The
// continuation is left empty, so that all lines keep their numbers.
func joinContinuedLines(conf string) []string {
	lines := strings.Split(conf, "\n")
	for i := len(lines) - 2; i >= 0; i-- {
		if start, continues := strings.CutSuffix(lines[i], `\`); continues {
			lines[i] = start + " " + lines[i+1]
			lines[i+1] = ""
		}
	}
	return lines
}

// nodeSettings converts per-node ConfigMaps to config database options scoped to each host's OSDs.
// common is the cluster-wide ceph.conf, which takes precedence over the database. Each problem
// names the ConfigMap and key.
func nodeSettings(nodes []Override, common Override) (opts map[options.Option]options.Value, problems []string) {
	opts = map[options.Option]options.Value{}
	inCommonConf := map[string]bool{}
	commonSettings, _ := parseConf(common.Conf) // pods.CheckOverride reports its errors
	for _, entry := range commonSettings {
		if entry.section == "global" || entry.section == "osd" {
			inCommonConf[entry.name] = true
		}
	}

	for _, cm := range nodes {
		if reports.WrittenByNode(cm.Name) {
			continue // a node must not be able to raise a problem for the whole cluster
		}
		node, ok := strings.CutPrefix(cm.Name, nodePrefix)
		if !ok || node == "" {
			problems = append(problems, fmt.Sprintf("ConfigMap %s: it has the label %s, but its name is not %s<node>", cm.Name, names.NodeConfigLabel, nodePrefix))
			continue
		}

		list, bad := parseConf(cm.Conf)
		for _, line := range bad {
			problems = append(problems, fmt.Sprintf("ConfigMap %s: line %d is neither a section nor key = value", cm.Name, line))
		}

		for _, entry := range list {
			// [global] and [osd] become the OSDs of this host, and [osd.<id>] stays as it is.
			who := entry.section
			switch {
			case who == "global" || who == "osd":
				who = "osd/host:" + podspec.HostLabel(node)
			case !strings.HasPrefix(who, "osd."):
				problems = append(problems, fmt.Sprintf("ConfigMap %s: section [%s] does not apply to OSDs; use [global], [osd] or [osd.<id>]", cm.Name, entry.section))
				continue
			}

			if inCommonConf[entry.name] {
				problems = append(problems, fmt.Sprintf("ConfigMap %s: %s is also in ConfigMap %s, which takes precedence", cm.Name, entry.name, common.Name))
				continue
			}
			opts[options.Option{Who: who, Name: entry.name}] = options.Value{Text: ceph.NewSecret(entry.value), From: "ConfigMap " + cm.Name}
		}
	}

	slices.Sort(problems)
	return opts, slices.Compact(problems)
}

// merge returns the union of both maps. For an option that is in both, the spec's value wins.
func merge(fromSpec, fromNodes map[options.Option]options.Value) map[options.Option]options.Value {
	out := map[options.Option]options.Value{}
	maps.Copy(out, fromNodes)
	maps.Copy(out, fromSpec)
	return out
}
