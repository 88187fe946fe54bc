package rgw

import (
	"context"

	"github.com/castellan-storage/castellan/internal/ceph/tool"
)

// Quota limits a bucket, a user or an account. MaxSize is in bytes. A negative number means no limit.
type Quota struct {
	Enabled    bool  `json:"enabled"`
	MaxSize    int64 `json:"max_size"`
	MaxObjects int64 `json:"max_objects"`
}

// BucketStats is the output of `bucket stats` for one bucket.
type BucketStats struct {
	// Owner is the ID of a user or of an account.
	Owner string `json:"owner"`
	Quota Quota  `json:"bucket_quota"`
	Usage struct {
		Main struct {
			// Size is in bytes, and counts whole blocks of 4 KiB, as quotas do.
			Size    int64 `json:"size_actual"`
			Objects int64 `json:"num_objects"`
		} `json:"rgw.main"`
	} `json:"usage"`
}

// BucketStats reads the quota and usage of a bucket. A missing bucket is an error.
func (s Site) BucketStats(ctx context.Context, r tool.Runner, bucket string) (stats BucketStats, err error) {
	err = s.Command("bucket stats", "--bucket="+bucket).query(ctx, r, &stats)
	return stats, err
}

// BucketStatsOfUser reads the quota and usage of each bucket that a user owns.
func (s Site) BucketStatsOfUser(ctx context.Context, r tool.Runner, user string) (buckets []BucketStats, err error) {
	err = s.Command("bucket stats", "--uid="+user).query(ctx, r, &buckets)
	return buckets, err
}
