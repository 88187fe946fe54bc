package images

import (
	"context"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Load is the recent I/O of an image, per second. A latency is the mean of one operation, in seconds.
type Load struct {
	Reads        float64 `json:"reads"`
	Writes       float64 `json:"writes"`
	ReadBytes    float64 `json:"readBytes"`
	WriteBytes   float64 `json:"writeBytes"`
	ReadLatency  float64 `json:"readLatency"`
	WriteLatency float64 `json:"writeLatency"`
}

// Busiest returns the 64 images with the most writes and the 64 with the most reads, by pool[/namespace]/image.
// The OSDs count I/O per image only from the first call until a minute after the last. A first result takes two of
// their reports, or about ten seconds.
func Busiest(ctx context.Context, c ceph.Commander) (map[string]Load, error) {
	loads := map[string]Load{}
	for _, order := range []string{"write_ops", "read_ops"} {
		report, err := ceph.MgrJSON[struct {
			Columns []string               `json:"stat_descriptors"`
			Pools   map[string]string      `json:"pool_descriptors"`
			Stats   []map[string][]float64 `json:"stats"`
		}](ctx, c, ceph.Query("rbd perf image stats", "sort_by", order))
		if err != nil {
			return nil, err
		}

		for _, entry := range report.Stats {
			for key, values := range entry {
				byColumn := map[string]float64{}
				for i := range min(len(values), len(report.Columns)) {
					byColumn[report.Columns[i]] = values[i]
				}

				pool, image, _ := strings.Cut(key, "/")
				loads[report.Pools[pool]+"/"+image] = Load{
					Reads:        byColumn["read_ops"],
					Writes:       byColumn["write_ops"],
					ReadBytes:    byColumn["read_bytes"],
					WriteBytes:   byColumn["write_bytes"],
					ReadLatency:  byColumn["read_latency"] / 1e9,
					WriteLatency: byColumn["write_latency"] / 1e9,
				}
			}
		}
	}
	return loads, nil
}
