package main

import (
	"context"
	"net/http"
	"time"

	"github.com/jackc/pgx/v5"
)

// stallLimit bounds how long a stalled disk on one node may stop the writes of the others. They normally resume within
// 15 seconds, and the rest is a margin for a busy machine.
const stallLimit = time.Minute

// probeWrite inserts rows into all partitions, without waiting for the locks of any other transaction.
const probeWrite = "INSERT INTO probe SELECT gen_random_uuid() FROM generate_series(1, 100)"

// stalledDisk makes fsync hang on one node. If the other nodes form a majority, they must accept writes while it hangs,
// and the node must report that it is not ready.
func stalledDisk(s *injector) {
	if !s.settle() {
		return
	}
	n := s.randomNode()
	if s.rnd.IntN(2) == 0 {
		n = s.oracleLeader(n)
	}
	s.announce("fsync hangs on %s", n.Name)
	n.SetDisk("stall")
	defer n.SetDisk("")
	if len(s.nodes) < replicationFactor {
		s.wait(2*time.Second, 15*time.Second)
		return
	}
	time.Sleep(time.Second)
	for began := time.Now(); ; time.Sleep(200 * time.Millisecond) {
		err := s.onAnyNode([]*node{s.otherNode(n)}, func(ctx context.Context, conn *pgx.Conn) error {
			_, err := conn.Exec(ctx, probeWrite)
			return err
		})
		ready := n.reportsReady()
		if err == nil && !ready {
			s.announce("%s is unready, and the other nodes accept writes", n.Name)
			return
		}
		if time.Since(began) > stallLimit {
			s.verdict.addf(n.Name, "fsync has hung for %s; the node reports that it is ready: %t; a write through another node: %v", stallLimit, ready, err)
			return
		}
	}
}

func (n *node) reportsReady() bool {
	ctx, cancel := context.WithTimeout(context.Background(), connectTimeout)
	defer cancel()
	status, _, err := n.Get(ctx, "/readyz")
	return err == nil && status == http.StatusOK
}
