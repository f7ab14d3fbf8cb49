package service

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// ReportReads implements rpc.Service.
func (s *Service) ReportReads(_ context.Context, from object.NodeID, p object.PartitionID, perSecond int) ([]object.NodeID, error) {
	r, err := s.leadingReplica(p)
	if err != nil {
		return nil, err
	}
	var replicas []object.NodeID
	if r.readReports.add(from, readReport{at: s.cfg.Clock.Now(), perSecond: perSecond, applied: r.group.Status().AppliedIndex}) {
		replicas = append(r.group.LeaseCandidates(), s.node)
	}
	return replicas, nil
}

const (
	// The leader spreads reads if several nodes report minSpreadReads per second in total, and its log has at most one entry
	// per minWriteGap. A follower lags for up to 100 ms after each entry.
	minSpreadReads = 300
	minWriteGap    = 200 * time.Millisecond
)

type readReport struct {
	at        time.Time
	perSecond int
	applied   uint64 // the leader's log index
}

// readReports holds the latest reports that a leader has received for one partition.
type readReports struct {
	mu     sync.Mutex
	byNode map[object.NodeID]readReport // guarded by mu
}

// add records a report, and returns true if its sender should spread its reads.
func (r *readReports) add(from object.NodeID, report readReport) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byNode == nil {
		r.byNode = make(map[object.NodeID]readReport)
	}
	maps.DeleteFunc(r.byNode, func(_ object.NodeID, old readReport) bool { return report.at.Sub(old.at) > rpc.ReadReportLifetime })
	last, known := r.byNode[from]
	r.byNode[from] = report
	total := 0
	for _, one := range r.byNode {
		total += one.perSecond
	}
	fewWrites := known && time.Duration(report.applied-last.applied)*minWriteGap <= report.at.Sub(last.at)
	return fewWrites && len(r.byNode) > 1 && total >= minSpreadReads
}
