package verify

import (
	"context"
	"errors"
	"fmt"

	"github.com/ssmr/ssmr/plugins/placement"
)

// maxRebalanceRounds is the number of Rebalance calls within which a policy must stop moving groups. It allows for
// policies that move one group per call.
const maxRebalanceRounds = 50

// checkRebalance starts with all placement groups in one partition and applies the policy's moves until it requests
// no more.
func (t *verifier) checkRebalance(ctx context.Context) (string, error) {
	if !t.rebalances {
		return "not implemented", nil
	}
	if len(t.cfg.Table.Group) == 0 { // a database would not call Rebalance
		return "not checked, because the table has no placement groups; name their columns with --group", nil
	}
	b := sampleBalance(t.cfg.Table)
	moved := 0
	for range maxRebalanceRounds {
		updatePartitionLoads(b)
		moves, _, err := t.plugin.Rebalance(ctx, t.cfg.TableOptions, b)
		if err != nil {
			return "", err
		}
		if len(moves) == 0 {
			return fmt.Sprintf("converges after %d moves among %d groups", moved, len(b.Groups)), nil
		}
		for _, m := range moves {
			g := &b.Groups[m.Group]
			switch {
			case checkPartitionsExist(&placement.Batch{Partitions: b.Partitions}, []placement.Placement{{Partition: m.Partition}}) != nil:
				return "", fmt.Errorf("moved group %d to partition %d, which does not exist", m.Group, m.Partition)
			case g.Pinned:
				return "", fmt.Errorf("moved group %d, which is pinned", m.Group)
			}
			g.Partition = m.Partition
			moved++
		}
	}
	return "", errors.New("never stops moving groups")
}

// sampleBalance returns placement groups with skewed traffic: a few of them receive most of the commands. Every
// third group is used mostly from another region, and each transaction uses two neighbouring groups.
func sampleBalance(table placement.Table) *placement.Balance {
	b := &placement.Balance{Table: &table, Partitions: samplePartitions()}
	values := sampleBatch(table, 20).Objects
	for i := range values {
		g := placement.Group{Partition: 1, Objects: 100, Bytes: 10_000, CommandsPerSecond: 1000 / float64(i+1), Pinned: i == 3}
		g.Regions = map[string]float64{"eu": g.CommandsPerSecond}
		if i%3 == 0 {
			g.Regions = map[string]float64{"eu": 0.1 * g.CommandsPerSecond, "us": 0.9 * g.CommandsPerSecond}
		}
		for _, name := range table.Group {
			g.Key = append(g.Key, values[i].Values[table.Column(name)].Text)
		}
		b.Groups = append(b.Groups, g)
	}
	for i := range 1000 {
		first := 2 * i % len(b.Groups)
		s := placement.Sample{Groups: []int{first, first + 1}, Weight: float64(1 + i%2)}
		if i%7 == 0 {
			s.OtherPartitions = []uint32{b.Partitions[i%len(b.Partitions)].ID}
		}
		b.Samples = append(b.Samples, s)
	}
	return b
}

// updatePartitionLoads sets each partition's size and traffic to the sum over its placement groups.
func updatePartitionLoads(b *placement.Balance) {
	for i := range b.Partitions {
		p := &b.Partitions[i]
		p.Objects, p.Bytes, p.CommandsPerSecond = 0, 0, 0
		for _, g := range b.Groups {
			if g.Partition == p.ID {
				p.Objects, p.Bytes, p.CommandsPerSecond = p.Objects+g.Objects, p.Bytes+g.Bytes, p.CommandsPerSecond+g.CommandsPerSecond
			}
		}
	}
}
