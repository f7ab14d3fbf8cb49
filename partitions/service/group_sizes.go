package service

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// Limits on the uncounted rows that one PlacementGroupSizes request reads. Only data of release 0.1.0 has such rows.
const (
	maxSizeCountRows = 1 << 20
	maxSizeCountTime = 250 * time.Millisecond
)

// groupPageKeys limits the keys that one ListPlacementGroups request reads. Its response then has at most about 2 MiB.
const groupPageKeys = 1 << 15

// PlacementGroupSizes implements rpc.Service.
func (s *Service) PlacementGroupSizes(ctx context.Context, p object.PartitionID, groups []object.ID) ([]*rpc.Size, error) {
	r, err := s.leadingReplica(p)
	if err != nil {
		return nil, err
	}
	counting, cancel := context.WithTimeout(ctx, maxSizeCountTime)
	defer cancel()
	sizes := make([]*rpc.Size, len(groups))
	budget := maxSizeCountRows
	for i := 0; i < len(groups) && ctx.Err() == nil; i++ {
		size, known, err := r.machine.PlacementGroupSize(counting, groups[i], &budget)
		if err != nil {
			return nil, err
		}
		if known {
			sizes[i] = &rpc.Size{Objects: size.Objects, Bytes: size.Bytes}
		}
	}
	return sizes, ctx.Err()
}

// ListPlacementGroups implements rpc.Service.
func (s *Service) ListPlacementGroups(ctx context.Context, p object.PartitionID, tables []object.TableID, from object.ID) (rpc.GroupPage, error) {
	r, err := s.leadingReplica(p)
	if err != nil {
		return rpc.GroupPage{}, err
	}
	sizes, next, err := r.machine.ListPlacementGroups(ctx, tables, from, groupPageKeys)
	page := rpc.GroupPage{Sizes: make(map[object.ID]rpc.Size, len(sizes)), Next: next}
	for id, size := range sizes {
		page.Sizes[id] = rpc.Size{Objects: size.Objects, Bytes: size.Bytes}
	}
	return page, err
}

// uncountedPartitions returns the partitions that this node leads and that need command.CountGroups.
func (s *Service) uncountedPartitions() (list []object.PartitionID) {
	if s.cfg.Cluster == nil || !s.cfg.Cluster().Has(format.GroupUsage) {
		return nil
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	for p, r := range s.replicas {
		if r.group.IsLeader() && r.machine.NeedsGroupCount() {
			list = append(list, p)
		}
	}
	return list
}

// HasUncountedGroups reports whether any replica on this node still needs command.CountGroups.
func (s *Service) HasUncountedGroups() bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, r := range s.replicas {
		if r.machine.NeedsGroupCount() {
			return true
		}
	}
	return false
}

// countGroups continues to count the rows of release 0.1.0. It pauses after a while, so that index builds get their turn.
func (s *Service) countGroups(ctx context.Context, execute executeFunc) {
	deadline := time.Now().Add(10 * indexCheckInterval)
	for _, p := range s.uncountedPartitions() {
		if s.cfg.CheckSpace.Admit(p, true) == nil {
			s.repeatStep(ctx, execute, p, &command.CountGroups{}, deadline)
		}
	}
}
