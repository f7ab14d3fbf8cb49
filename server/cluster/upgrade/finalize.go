package upgrade

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
)

const (
	// maxAttempts bounds how often finalization starts if nodes keep joining.
	maxAttempts = 5
	// callTimeout is how long a member may take to answer.
	callTimeout = 10 * time.Second
)

var errMembersChanged = errors.New("the members of the cluster have changed")

// Finalize raises the cluster's version to the highest one that any member supports, and returns the old and the new
// version. They are equal if no upgrade is in progress. Finalize fails if a member is down or has an older binary. It
// can be repeated after any error. It returns when no replica needs the log entries of the old version.
func (s *Service) Finalize(ctx context.Context) (from, to int, err error) {
	if from, to, err = s.finalize(ctx, math.MaxInt); err != nil {
		return 0, 0, err
	}
	// The barrier follows the new version, because nodes log old commands until they have it. After a crash in between, the
	// record says that the barrier is missing.
	if s.cfg.Record.Catalog().Cluster.OldEntries {
		if err := s.barrier(ctx, to); err != nil {
			return 0, 0, finalizeError(err, to, true)
		}
	}
	return from, to, nil
}

// RaiseTo returns when the cluster has at least the given version. Until then, it keeps trying to finalize an upgrade to it.
func (s *Service) RaiseTo(ctx context.Context, version int) error {
	var logged string
	for {
		// A cluster without a version is being founded, and gets the newest one.
		if current := s.cfg.Record.Catalog().Cluster.Version; current == 0 || current >= version {
			return nil
		}
		_, to, err := s.finalize(ctx, version)
		if err != nil && ctx.Err() == nil {
			if reason := cmp.Or(pgerror.From(err).Detail, err.Error()); reason != logged {
				s.cfg.Logger.Warn("waiting for all nodes, to raise the format version of the cluster", "version", version, "reason", reason)
				logged = reason
			}
		}
		if to < version && !backoff.Sleep(ctx, time.Second) {
			return context.Cause(ctx)
		}
	}
}

// finalize is like Finalize, but raises the version at most to limit.
func (s *Service) finalize(ctx context.Context, limit int) (from, to int, err error) {
	committed := false // some node may no longer be able to roll back
	for range maxAttempts {
		if err = s.cfg.Record.RefreshPlaces(ctx); err != nil {
			break
		}
		cluster := &s.cfg.Record.Catalog().Cluster
		answers := s.askMembers(ctx, cluster, request{})
		if from, to = cluster.Version, min(target(cluster, answers), limit); from >= to {
			return from, from, ctx.Err()
		}
		if err = checkAnswers(answers, to); err != nil {
			break
		}
		committed = true
		if err = s.raise(ctx, cluster, to); !errors.Is(err, errMembersChanged) {
			break
		}
	}
	switch {
	case err == nil:
		s.cfg.Logger.Info("finalized the upgrade", "old_version", from, "version", to)
		return from, to, nil
	case ctx.Err() != nil && !committed:
		return 0, 0, context.Cause(ctx)
	}
	return 0, 0, finalizeError(err, to, committed)
}

// raise makes the members require a version, and then makes it the cluster's version.
func (s *Service) raise(ctx context.Context, cluster *catalog.Cluster, version int) error {
	answers := s.askMembers(ctx, cluster, request{Require: version})
	if err := checkAnswers(answers, version); err != nil {
		return err
	}
	confirmed := make(map[object.NodeID]reply)
	for _, a := range answers {
		confirmed[a.node] = a.reply
	}
	s.cfg.CrashPoints.BeforeStep(crashpoint.Upgrade, "RecordVersion")
	err := s.cfg.Record.UpdateCluster(ctx, func(_ *catalog.Snapshot, next *catalog.Cluster) error {
		if next.Version >= version {
			return nil
		}
		for _, name := range next.Members() {
			n := next.Node(name)
			r, ok := confirmed[name]
			if !ok || r.DataDirID != n.DataDirID {
				return errMembersChanged
			}
			n.MinVersion, n.MaxVersion = r.MinVersion, r.MaxVersion
		}
		next.Version = version
		next.OldEntries = next.Has(format.UpgradeBarrier)
		return nil
	})
	if err == nil {
		s.askMembers(ctx, cluster, request{Refresh: true}) // a node that misses this gets the record from the oracle's stream
	}
	return err
}

// answer is the result of a call to one member.
type answer struct {
	node object.NodeID
	reply
	err error
}

// askMembers sends a request to all members concurrently.
func (s *Service) askMembers(ctx context.Context, cluster *catalog.Cluster, req request) []answer {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	text, _ := json.Marshal(req) // it has only numbers and booleans
	members := cluster.Members()
	answers := make([]answer, len(members))
	var calls sync.WaitGroup
	for i, name := range members {
		calls.Go(func() {
			a := answer{node: name}
			b, err := s.cfg.Transport.Call(ctx, name, methodVersion, text)
			if a.err = err; err == nil {
				a.err = format.Unmarshal(b, &a.reply)
			}
			answers[i] = a
		})
	}
	calls.Wait()
	return answers
}

// target returns the highest version that a member supports. For a member that is down, it uses the last report.
func target(cluster *catalog.Cluster, answers []answer) int {
	version := cluster.Version
	for _, a := range answers {
		if a.err != nil {
			a.MaxVersion = cluster.Node(a.node).MaxVersion
		}
		version = max(version, a.MaxVersion)
	}
	return version
}

// blockedError has a sentence for each node that blocks finalization.
type blockedError []string

func (e blockedError) Error() string { return strings.Join(e, " ") }

// checkAnswers returns a blockedError unless all members have answered and support the version.
func checkAnswers(answers []answer, version int) error {
	var blocked blockedError
	for _, a := range answers {
		if a.err != nil {
			blocked = append(blocked, fmt.Sprintf("Node %q does not respond (%v).", a.node, a.err))
		} else if !a.supported().Contains(version) {
			blocked = append(blocked, fmt.Sprintf("Node %q runs an ssmr-server that supports only format %s.", a.node, a.supported()))
		}
	}
	if blocked != nil {
		return blocked
	}
	return nil
}

// finalizeError returns the error for the client. committed is true if data directories may have been raised.
func finalizeError(err error, version int, committed bool) error {
	if !committed && !errors.As(err, new(blockedError)) {
		return err
	}
	if !committed {
		return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "cannot finalize the upgrade to format version %d", version).
			WithDetail("%v", err).WithHint("Start all nodes with the new ssmr-server. Decommission a node that is permanently lost.")
	}
	return pgerror.New(pgerror.StatementCompletionUnknown, "the finalization of the upgrade to format version %d was interrupted", version).
		WithDetail("%v", err).WithHint("Do not roll back any node. Start all nodes with the new ssmr-server, and finalize again.")
}
