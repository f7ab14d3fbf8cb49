package partitions

import (
	"cmp"
	"context"
	"encoding/binary"
	"maps"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
)

// A node without a replica normally reads at the leader, because a follower would have to ask the leader in turn. But if
// reads are frequent and writes are rare, followers hold leases and answer alone. Such a node therefore reports its reads
// to the leader, which answers with the replicas that it should use.
const (
	// A node reports at most once per readReportInterval, and only after minReportedReads. Reports and answers count for
	// readReportLifetime.
	readReportInterval = 250 * time.Millisecond
	minReportedReads   = 32
	readReportLifetime = 2 * time.Second
	// The leader spreads reads if several nodes report minSpreadReads per second in total, and its log has at most one entry
	// per minWriteGap. A follower lags for up to 100 ms after each entry.
	minSpreadReads = 300
	minWriteGap    = 200 * time.Millisecond
)

// readSpreader chooses among the replicas of one partition, on a node that has none.
type readSpreader struct {
	mu       sync.Mutex // guards the fields below
	reads    int        // since the last report
	reported time.Time
	replicas []object.NodeID // the leader's answer
}

// next counts a read, and returns its replica or "" for the leader. If a report is due, perSecond is its positive rate.
func (s *readSpreader) next(now time.Time) (node object.NodeID, perSecond int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reads++
	switch elapsed := now.Sub(s.reported); {
	case elapsed > readReportLifetime:
		s.reads, s.reported, s.replicas = 0, now, nil
	case elapsed >= readReportInterval && s.reads >= minReportedReads:
		perSecond, s.reads, s.reported = int(float64(s.reads)/elapsed.Seconds()), 0, now
	}
	if len(s.replicas) > 0 {
		node = s.replicas[rand.IntN(len(s.replicas))] // a rotation could match the order of an application's queries
	}
	return node, perSecond
}

func (s *readSpreader) use(replicas []object.NodeID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.replicas = replicas
}

// ReadNode returns the node that should serve a read-only query on partition p, or "" if no replica is known. The
// result is only a hint. It is this node if the query should use the local replica.
func (c *Client) ReadNode(p object.PartitionID) object.NodeID {
	l := c.session(p)
	if node := c.preferredReplica(p, l); node != "" {
		return node
	}
	r := leaderRouter{c: c, p: p, l: l}
	return cmp.Or(c.Leader(p), r.node())
}

// FollowsLocally reports whether this node has a follower of partition p that will probably serve the next read.
func (c *Client) FollowsLocally(p object.PartitionID) bool {
	r := c.ownReplica(p)
	return r != nil && r.group.AdmitFollowerRead()
}

// ownReplica returns this node's replica of a partition, or nil.
func (c *Client) ownReplica(p object.PartitionID) (r *replica) {
	if c.service != nil {
		r, _ = c.service.replica(p)
	}
	return r
}

// preferredReplica is like ReadNode, but may return "" for the leader.
func (c *Client) preferredReplica(p object.PartitionID, l *clientSession) object.NodeID {
	if r := c.ownReplica(p); r != nil {
		if r.group.AdmitFollowerRead() {
			return c.node
		}
		return ""
	}
	node, perSecond := l.reads.next(c.cfg.Clock.Now())
	if perSecond > 0 {
		c.startBackground(func() {
			ctx, cancel := context.WithTimeout(c.closingContext, readReportLifetime)
			defer cancel()
			replicas, _ := c.reportReads(ctx, p, perSecond) // after an error, reads go to the leader
			l.reads.use(replicas)
		})
	}
	return node
}

// reportReads tells the leader this node's rate of reads, and returns the replicas to spread them over, if any.
func (c *Client) reportReads(ctx context.Context, p object.PartitionID, perSecond int) ([]object.NodeID, error) {
	r := leaderRouter{c: c, p: p, l: c.session(p), noSideEffects: true}
	return callLeader(ctx, &r, func(node object.NodeID) ([]object.NodeID, error) {
		b, err := c.call(ctx, node, methodReportReads, binary.AppendUvarint(partitionRequest(p), uint64(perSecond)))
		if err != nil {
			return nil, err
		}
		in := newWireDecoder(b)
		replicas := make([]object.NodeID, in.Count(1))
		for i := range replicas {
			replicas[i] = object.NodeID(in.Bytes())
		}
		return replicas, in.Done()
	})
}

// readAtFollower sends a read to another node's follower. It fails if that follower is not up to date.
func (c *Client) readAtFollower(ctx context.Context, node object.NodeID, p object.PartitionID, q *command.Read) (*command.ReadChunk, error) {
	answer, err := c.call(ctx, node, methodFollowerRead, command.AppendRead(ctx, partitionRequest(p), q))
	if err != nil {
		return nil, err
	}
	return command.DecodeChunk(answer)
}

// readReports holds the latest reports that a leader has received for one partition.
type readReports struct {
	mu     sync.Mutex
	byNode map[object.NodeID]readReport // guarded by mu
}

type readReport struct {
	at        time.Time
	perSecond int
	applied   uint64 // the leader's log index
}

// add records a report, and returns true if its sender should spread its reads.
func (r *readReports) add(from object.NodeID, report readReport) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byNode == nil {
		r.byNode = make(map[object.NodeID]readReport)
	}
	maps.DeleteFunc(r.byNode, func(_ object.NodeID, old readReport) bool { return report.at.Sub(old.at) > readReportLifetime })
	last, known := r.byNode[from]
	r.byNode[from] = report
	total := 0
	for _, one := range r.byNode {
		total += one.perSecond
	}
	fewWrites := known && time.Duration(report.applied-last.applied)*minWriteGap <= report.at.Sub(last.at)
	return fewWrites && len(r.byNode) > 1 && total >= minSpreadReads
}

func (s *Service) handleReportReads(_ context.Context, from object.NodeID, req []byte) ([]byte, error) {
	in := newWireDecoder(req)
	p, perSecond := in.partition(), int(in.Uvarint32())
	r, err := s.replica(p)
	if err := cmp.Or(in.Done(), err); err != nil {
		return nil, err
	}
	if !r.group.IsLeader() {
		return nil, r.notLeader()
	}
	var replicas []object.NodeID
	if r.readReports.add(from, readReport{at: s.cfg.Clock.Now(), perSecond: perSecond, applied: r.group.Status().AppliedIndex}) {
		replicas = append(r.group.LeaseCandidates(), s.node)
	}
	return wire.AppendStrings(nil, replicas), nil
}
