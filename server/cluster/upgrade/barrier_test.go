package upgrade

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// fakeReplica is a node's only replica. It implements Replicas and Replica.
type fakeReplica struct {
	leads, converting           atomic.Bool
	applied, discarded, durable atomic.Uint64
}

func (r *fakeReplica) RaftGroups() []Replica                 { return []Replica{r} }
func (r *fakeReplica) Converting() bool                      { return r.converting.Load() }
func (r *fakeReplica) ID() object.RaftGroupID                { return 1 }
func (r *fakeReplica) IsLeader() bool                        { return r.leads.Load() }
func (r *fakeReplica) ConfirmMajority(context.Context) error { return nil }
func (r *fakeReplica) AppliedIndex() uint64                  { return r.applied.Load() }

func (r *fakeReplica) Sync(context.Context) error {
	r.durable.Store(r.applied.Load())
	return nil
}

func (r *fakeReplica) DiscardLog(_ context.Context, through uint64) error {
	r.discarded.Store(through)
	return nil
}

func TestBarrier(t *testing.T) {
	for name, obstruct := range map[string]func(leader, follower *fakeReplica, on bool){
		"a follower is behind": func(_, r *fakeReplica, on bool) { r.applied.Store(map[bool]uint64{true: 9, false: 10}[on]) },
		"there is no leader":   func(r, _ *fakeReplica, on bool) { r.leads.Store(!on) },
		"data is converted":    func(_, r *fakeReplica, on bool) { r.converting.Store(on) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				version := format.UpgradeBarrier.Version()
				binary := format.Range{Min: version - 1, Max: version}
				c := newFakeCluster(binary, binary)
				c.record.Version = version - 1
				leader, follower := &fakeReplica{}, &fakeReplica{}
				c.running["a"].cfg.Replicas, c.running["b"].cfg.Replicas = leader, follower
				leader.leads.Store(true)
				leader.applied.Store(10)
				follower.applied.Store(10)

				obstruct(leader, follower, true)
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				_, _, err := c.running["a"].Finalize(ctx)
				if e := pgerror.As(err); e == nil || e.Code != pgerror.StatementCompletionUnknown || c.record.Version != version || !c.record.OldEntries {
					t.Fatalf("got %v and the record %+v, want the new version with old entries", err, c.record)
				}
				if leader.discarded.Load() != 0 {
					t.Error("the leader has discarded its log before all replicas reached the barrier")
				}

				obstruct(leader, follower, false)
				if _, _, err := c.running["b"].Finalize(t.Context()); err != nil || c.record.OldEntries {
					t.Fatalf("the second time: got %v and the record %+v", err, c.record)
				}
				for _, r := range []*fakeReplica{leader, follower} {
					if r.discarded.Load() != 10 || r.durable.Load() != 10 {
						t.Errorf("a replica has discarded %d entries and synced %d, want 10", r.discarded.Load(), r.durable.Load())
					}
				}
			})
		})
	}
}
