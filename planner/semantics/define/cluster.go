package define

import (
	"math"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// Limits of the options of ALTER CLUSTER.
const (
	maxRequestedPartitions = 1024
	maxReplicaMoves        = 100
	minDeadNodeTimeout     = time.Second
	minSplitSize           = 64 << 10
)

// ClusterSettings returns the settings that result from applying ALTER CLUSTER to those in snap.
func ClusterSettings(snap *catalog.Snapshot, st *ast.AlterCluster) (catalog.ClusterSettings, error) {
	s, partitions := snap.Cluster.Settings, len(snap.Partitions)
	err := core.EachOption(st.Options, func(o *core.OptionItem) error {
		if st.Reset {
			return resetClusterSetting(&s, o, catalog.DefaultClusterSettings(partitions))
		}
		if o.Name == "raft_groups" || o.Name == "split_size" || o.Name == "split_load" || o.Name == "auto_spread" {
			return setSplitSetting(&s, o, &snap.Cluster)
		}
		if o.Name == "auto_balance" {
			return setAutoBalance(&s, o)
		}
		return setClusterSetting(&s, o, partitions)
	})
	return s, err
}

func setClusterSetting(s *catalog.ClusterSettings, o *core.OptionItem, partitions int) (err error) {
	switch o.Name {
	case "replication_factor":
		if s.ReplicationFactor, err = o.IntBetween(3, 5); err != nil || s.ReplicationFactor == 4 {
			return o.ErrInvalid("").WithDetail("Valid values are 3 and 5.")
		}
	case "partitions":
		if s.Partitions, err = o.IntBetween(1, maxRequestedPartitions); err == nil && s.Partitions < partitions {
			return pgerror.New(pgerror.FeatureNotSupported, "merging partitions is not supported").
				WithDetail("The cluster already has %d partitions.", partitions).At(o.Position())
		}
	case "allocator":
		if s.AllocatorPaused = o.Text == "paused"; !s.AllocatorPaused && o.Text != "on" {
			return o.ErrInvalid("").WithDetail(`Valid values are "on" and "paused".`)
		}
	case "max_replica_moves":
		s.MaxReplicaMoves, err = o.IntBetween(1, maxReplicaMoves)
	case "dead_node_timeout":
		s.DeadNodeTimeout, err = o.DurationAtLeast(minDeadNodeTimeout)
	case "auto_split":
		s.AutoSplit, err = o.Bool()
	case "auto_split_delay":
		s.AutoSplitDelay, err = o.DurationAtLeast(0)
	default:
		err = unknownClusterOption(o)
	}
	return err
}

// setSplitSetting sets one of the options that control splits by size and load.
func setSplitSetting(s *catalog.ClusterSettings, o *core.OptionItem, c *catalog.Cluster) (err error) {
	switch o.Name {
	case "raft_groups":
		if s.RaftGroups, err = o.IntBetween(1, maxRequestedPartitions); err == nil && s.RaftGroups < len(c.RaftGroups) {
			return pgerror.New(pgerror.FeatureNotSupported, "merging Raft groups is not supported").
				WithDetail("The cluster already has %d Raft groups.", len(c.RaftGroups)).At(o.Position())
		}
	case "split_size":
		if s.SplitSize, err = o.Bytes(); err == nil && s.SplitSize < minSplitSize {
			return o.ErrOutOfBounds().WithDetail("The minimum is %dkB.", minSplitSize>>10)
		}
	case "split_load":
		var load int
		load, err = o.IntBetween(1, math.MaxInt32)
		s.SplitLoad = int64(load)
	case "auto_spread":
		var on bool
		on, err = o.Bool()
		s.NoAutoSpread = !on
	}
	return err
}

func setAutoBalance(s *catalog.ClusterSettings, o *core.OptionItem) error {
	on, err := o.Bool()
	s.NoAutoBalance = !on
	return err
}

func resetClusterSetting(s *catalog.ClusterSettings, o *core.OptionItem, defaults catalog.ClusterSettings) error {
	switch o.Name {
	case "replication_factor":
		s.ReplicationFactor = defaults.ReplicationFactor
	case "partitions":
		s.Partitions = defaults.Partitions
	case "allocator":
		s.AllocatorPaused = defaults.AllocatorPaused
	case "max_replica_moves":
		s.MaxReplicaMoves = defaults.MaxReplicaMoves
	case "dead_node_timeout":
		s.DeadNodeTimeout = defaults.DeadNodeTimeout
	case "auto_split":
		s.AutoSplit = defaults.AutoSplit
	case "auto_split_delay":
		s.AutoSplitDelay = defaults.AutoSplitDelay
	case "raft_groups":
		s.RaftGroups = defaults.RaftGroups
	case "split_size":
		s.SplitSize = defaults.SplitSize
	case "split_load":
		s.SplitLoad = defaults.SplitLoad
	case "auto_spread":
		s.NoAutoSpread = defaults.NoAutoSpread
	case "auto_balance":
		s.NoAutoBalance = defaults.NoAutoBalance
	default:
		return unknownClusterOption(o)
	}
	return nil
}

func unknownClusterOption(o *core.OptionItem) error {
	return o.ErrUnknown().WithHint("Valid cluster options are replication_factor, partitions, raft_groups, allocator, max_replica_moves, " +
		"dead_node_timeout, auto_split, auto_split_delay, auto_spread, auto_balance, split_size and split_load.")
}
