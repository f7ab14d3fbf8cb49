package main

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

// tornLog simulates a write that is torn by a power failure. It picks one of the victim's stores and damages the end
// of that store's newest write-ahead log. The node cannot detect the loss of the final record, so tornLog does this
// only while the other replicas are up to date.
func tornLog(s *injector) {
	store := "log"
	if s.rnd.IntN(3) == 0 {
		store = "state"
	}
	s.damageVictim(false, func() error {
		file, err := s.victim.newestLog(store)
		if err != nil {
			return err
		}
		content, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		content, what := tear(s.rnd, bytes.TrimRight(content, "\x00"))
		s.announce("%s %s", file, what)
		return os.WriteFile(file, content, 0o600)
	})
}

// tear damages the end of a log.
func tear(rnd *rand.Rand, content []byte) (torn []byte, what string) {
	garbage := make([]byte, 1+rnd.IntN(5000))
	for i := range garbage {
		garbage[i] = byte(rnd.Uint32())
	}
	switch n := min(len(content), 1+rnd.IntN(3000)); rnd.IntN(4) {
	case 0:
		return content[:len(content)-n], fmt.Sprintf("ends %d bytes early", n)
	case 1:
		copy(content[len(content)-n:], garbage)
		return content, fmt.Sprintf("ends in %d bytes of garbage", min(n, len(garbage)))
	case 2:
		clear(content[len(content)-n:])
		return content, fmt.Sprintf("ends in %d bytes of zeros", n)
	}
	return append(content, garbage...), fmt.Sprintf("has %d bytes of garbage appended", len(garbage))
}

// awaitCaughtUp waits until all replicas hold the same data, ignoring those on the node that is down. It returns
// false on timeout.
func (s *injector) awaitCaughtUp(down *node) bool {
	ask := s.nodes[0]
	if ask == down {
		ask = s.nodes[1]
	}
	return poll.Retry(30*time.Second, func() error {
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
		defer cancel()
		found, err := replicas(ctx, ask)
		if down != nil {
			found = slices.DeleteFunc(found, func(r replicaStatus) bool { return r.Node == down.Name })
		}
		if err == nil && !allResponded(found) {
			return errSilentReplicas
		}
		return err
	}) == nil
}

// replicaStatus is a row of ssmr.replicas.
type replicaStatus struct {
	Partition int
	Node      string
	Applied   *int64
	Checksum  *string
	Error     string
}

// replicas queries ssmr.replicas, which makes the cluster compare all replicas.
func replicas(ctx context.Context, n *node) ([]replicaStatus, error) {
	conn, err := n.Connect(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Close(ctx)
	rows, err := conn.Query(ctx, "SELECT partition, node, applied, checksum, coalesce(error, '') FROM ssmr.replicas")
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, pgx.RowToStructByPos[replicaStatus])
}

// allResponded reports whether every replica returned its applied index and checksum.
func allResponded(all []replicaStatus) bool {
	for _, r := range all {
		if r.Applied == nil || r.Checksum == nil {
			return false
		}
	}
	return len(all) > 0
}

// differences describes each replica that differs from another replica of the same partition.
func differences(all []replicaStatus) []string {
	var out []string
	first := make(map[int]replicaStatus)
	for _, r := range all {
		if r.Applied == nil || r.Checksum == nil {
			continue
		}
		f, ok := first[r.Partition]
		if !ok {
			first[r.Partition] = r
			continue
		}
		if *f.Applied != *r.Applied || *f.Checksum != *r.Checksum {
			out = append(out, fmt.Sprintf("partition %d: %s holds %s at index %d, %s holds %s at index %d",
				r.Partition, f.Node, *f.Checksum, *f.Applied, r.Node, *r.Checksum, *r.Applied))
		}
	}
	return out
}
