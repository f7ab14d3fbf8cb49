package oracle

import (
	"context"
	"encoding/json"
	"reflect"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle/codec"
	"github.com/ssmr/ssmr/oracle/state"
)

func (s *Service) handleSwapCluster(ctx context.Context, req []byte) ([]byte, error) {
	c := new(state.SwapCluster)
	if err := format.Unmarshal(req, c); err != nil {
		return nil, codec.ErrMalformed
	}
	result, err := s.propose(s.withinClusterChange(ctx, &c.Next), c)
	if err != nil {
		return nil, err
	}
	return json.Marshal(result)
}

// UpdateCluster changes the cluster record atomically. It calls edit with the current catalog and a copy of its cluster
// record, and stores the copy unless edit fails or leaves it unchanged. When it returns nil, Catalog includes the change.
//
// edit is called again if the record has changed in the meantime. The change may be edit's own, if a reply was lost, so
// edit must be idempotent. After an error from the oracle, the change may or may not have been made.
func (c *Cache) UpdateCluster(ctx context.Context, edit func(snap *catalog.Snapshot, next *catalog.Cluster) error) error {
	for {
		if err := c.RefreshPlaces(ctx); err != nil {
			return err
		}
		snap := c.Catalog()
		next := snap.Cluster.Clone()
		if err := edit(snap, next); err != nil || reflect.DeepEqual(next, &snap.Cluster) {
			return err
		}
		next.Revision = snap.Cluster.Revision + 1
		result, err := c.client.swapCluster(ctx, next)
		switch {
		case err != nil:
			return err
		case result.Err != nil:
			return result.Err
		case result.Swapped:
			return c.RefreshPlaces(ctx)
		}
	}
}

func (c *Client) swapCluster(ctx context.Context, next *catalog.Cluster) (result state.SwapClusterResult, err error) {
	req, err := json.Marshal(state.SwapCluster{Next: *next})
	if err != nil {
		return result, err
	}
	reply, err := c.call(ctx, methodSwapCluster, req)
	if err == nil {
		err = format.Unmarshal(reply, &result)
	}
	return result, err
}

// PinnedGroup returns the ID of the placement group of a pin. It returns "" unless this node has a replica of the oracle that
// knows the pin.
func (c *Client) PinnedGroup(group catalog.PinnedGroup) object.ID {
	if s := c.Local(); s != nil {
		return s.machine.PinnedGroup(group)
	}
	return ""
}
