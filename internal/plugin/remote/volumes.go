package remote

import (
	"context"
	"errors"
	"slices"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/ceph/journal"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/csi/provisioned"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
	"github.com/castellan-storage/castellan/internal/storage/usage"
)

// This file has the calls about volumes. They read RADOS objects, which only the operator can. Both ends of each call are next to
// each other. The JSON-RPC client takes a null result for an error, so an empty result is never nil.

// objects returns the connection to the cluster in a namespace, which must be able to read objects.
func (s session) objects(namespace string) (ceph.Commander, ceph.Objects, error) {
	commander, err := s.server.Ceph(s.ctx, namespace)
	if err != nil {
		return nil, nil, err
	}
	objects := ceph.ObjectsOf(commander)
	if objects == nil {
		return nil, nil, errors.New("the operator's connection to this cluster cannot read objects")
	}
	return commander, objects, nil
}

// imageReader returns the reader of the images of the cluster in a namespace, and the cluster's pools.
func (s session) imageReader(namespace string) (images.Reader, []pool.Detail, error) {
	commander, objects, err := s.objects(namespace)
	if err != nil {
		return images.Reader{}, nil, err
	}
	pools, err := pool.New(commander).List(s.ctx)
	return images.New(objects), pools, err
}

// ImagesCall asks for the images of the cluster in Namespace, in its RBD pools and in Pools.
type ImagesCall struct {
	Namespace string
	Pools     []string
}

// Images is the operator's end of Client.Images.
func (s session) Images(call ImagesCall, result *[]images.Usage) error {
	reader, pools, err := s.imageReader(call.Namespace)
	if err != nil {
		return err
	}

	*result = []images.Usage{}
	for _, p := range pools {
		mayHaveImages := p.HasApplication("rbd") || slices.Contains(call.Pools, p.Name)
		if p.Type == pool.TypeReplicated && mayHaveImages {
			found, err := reader.InPool(s.ctx, p.Name)
			if err != nil {
				return err
			}
			*result = append(*result, found...)
		}
	}
	return nil
}

// Images lists the images of the cluster in a namespace, without their sizes. It covers the pools with the application rbd, and
// morePools.
func (c *Client) Images(ctx context.Context, namespace string, morePools ...string) ([]images.Usage, error) {
	return c.call[[]images.Usage](ctx, "Images", ImagesCall{namespace, morePools})
}

// MeasureCall names images of the cluster in Namespace.
type MeasureCall struct {
	Namespace string
	Images    []images.Usage
}

// Measure is the operator's end of Client.Measure.
func (s session) Measure(call MeasureCall, result *[]images.Usage) error {
	reader, pools, err := s.imageReader(call.Namespace)
	if err != nil {
		return err
	}
	*result = call.Images
	return reader.Measure(s.ctx, call.Images, pool.NamesByID(pools))
}

// Measure returns some of the results of Images, at least one, with their sizes; see images.Reader.Measure.
func (c *Client) Measure(ctx context.Context, namespace string, selected []images.Usage) ([]images.Usage, error) {
	return c.longCall[[]images.Usage](ctx, "Measure", MeasureCall{namespace, selected})
}

// EstimateCall names an image of the cluster in Namespace.
type EstimateCall struct {
	Namespace string
	Image     images.Usage
}

// Estimate is the operator's end of Client.Estimate.
func (s session) Estimate(call EstimateCall, result *images.Usage) error {
	reader, pools, err := s.imageReader(call.Namespace)
	if err != nil {
		return err
	}
	*result = call.Image
	return reader.Estimate(s.ctx, result, pool.NamesByID(pools))
}

// Estimate returns one of the results of Images with its size; see images.Reader.Estimate.
func (c *Client) Estimate(ctx context.Context, namespace string, image images.Usage) (images.Usage, error) {
	return c.call[images.Usage](ctx, "Estimate", EstimateCall{namespace, image})
}

// OmapCall names an object of the cluster in Namespace.
type OmapCall struct {
	Namespace string
	At        ceph.Object
}

// Omap is the operator's end of Client.Omaps.
func (s session) Omap(call OmapCall, result *map[string][]byte) error {
	_, objects, err := s.objects(call.Namespace)
	if err != nil {
		return err
	}

	*result, err = objects.Omap(s.ctx, call.At)
	if *result == nil {
		*result = map[string][]byte{}
	}
	if ceph.NotFound(err) {
		return nil
	}
	return err
}

// Omaps returns a reader of the omaps of the cluster in a namespace. An object that does not exist has no keys.
func (c *Client) Omaps(namespace string) journal.Omaps { return omaps{c, namespace} }

type omaps struct {
	client    *Client
	namespace string
}

// Omap implements journal.Omaps.
func (o omaps) Omap(ctx context.Context, at ceph.Object) (map[string][]byte, error) {
	return o.client.call[map[string][]byte](ctx, "Omap", OmapCall{o.namespace, at})
}

// ActivityCall names an image or subvolume of the cluster in Namespace.
type ActivityCall struct {
	Namespace string
	At        consumers.Location
}

// Activity asks Ceph who uses an image or subvolume.
func (s session) Activity(call ActivityCall, result *usage.Activity) error {
	c, err := s.server.Ceph(s.ctx, call.Namespace)
	if err != nil {
		return err
	}
	*result, err = usage.ReadActivity(s.ctx, c, call.At)
	return err
}

// Activity has the operator call usage.ReadActivity.
func (c *Client) Activity(ctx context.Context, namespace string, at consumers.Location) (usage.Activity, error) {
	return c.call[usage.Activity](ctx, "Activity", ActivityCall{namespace, at})
}

// VolumesCall selects volumes of the cluster in Namespace.
type VolumesCall struct {
	Namespace string
	provisioned.Query
}

// VolumesResult has both results of provisioned.List, because net/rpc sends no result beside an error.
type VolumesResult struct {
	Volumes []provisioned.Volume
	Error   string
}

// Volumes reads the CSI drivers' records of their volumes.
func (s session) Volumes(call VolumesCall, result *VolumesResult) error {
	c, err := s.server.Ceph(s.ctx, call.Namespace)
	if err != nil {
		return err
	}
	result.Volumes, err = provisioned.List(s.ctx, c, call.Query)
	if err != nil {
		result.Error = err.Error()
	}
	return nil
}

// Volumes has the operator list the volumes that the CSI drivers have recorded in Ceph; see provisioned.List.
func (c *Client) Volumes(ctx context.Context, namespace string, q provisioned.Query) ([]provisioned.Volume, error) {
	result, err := c.longCall[VolumesResult](ctx, "Volumes", VolumesCall{namespace, q})
	if result.Error != "" {
		err = errors.New(result.Error)
	}
	return result.Volumes, err
}
