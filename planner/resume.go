package planner

import (
	"context"
	"runtime/debug"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/plan"
)

// UnfinishedBuilds are unique indexes and foreign keys that were being built when their node ended. Resume goes on
// with them. That is harmless where a session is at work after all, and was not heard of: both look at all rows, in
// transactions, and the first one that has done so is believed.
type UnfinishedBuilds struct {
	backend *Backend
	// before are the tables that had such ones when they were last looked for, and not been changed since: a session may just
	// have begun with a new one.
	before map[object.OID]object.SchemaVersion
}

// UnfinishedBuilds begins to look for them. It is for one caller.
func (b *Backend) UnfinishedBuilds() *UnfinishedBuilds { return &UnfinishedBuilds{backend: b} }

// Resume completes what was found unfinished by the last call, and still is. What the rows do not allow is taken back.
func (u *UnfinishedBuilds) Resume(ctx context.Context) {
	b, seen := u.backend, u.before
	u.before = make(map[object.OID]object.SchemaVersion)
	var left []*catalog.Table
	for _, t := range b.deps.Catalog.Catalog().Tables {
		if len(t.Unfinished()) > 0 {
			left = append(left, t)
		}
	}
	if len(left) == 0 {
		return
	}
	built := make(map[object.OID]bool)
	sessions, err := b.allActivity(ctx)
	if err != nil {
		return
	}
	for _, s := range sessions {
		if s.Building != nil {
			built[object.OID(s.Building.Table)] = true
		}
	}
	for _, t := range left {
		switch version, known := seen[t.OID]; {
		case built[t.OID]:
		case !known || version != t.Version:
			u.before[t.OID] = t.Version
		default:
			for _, id := range t.Unfinished() {
				b.cfg.Logger.Info("the build of an index or constraint goes on, whose session has ended", "table", t.Name, "oid", id)
				if err := b.finishBuild(ctx, t, id); err != nil {
					b.cfg.Logger.Warn("the build of an index or constraint has failed", "table", t.Name, "oid", id, "reason", err)
				}
			}
		}
	}
}

// finishBuild builds an index or a foreign key of a table, in a session of its own.
func (b *Backend) finishBuild(ctx context.Context, t *catalog.Table, id object.OID) error {
	return b.inOwnSession(b.deps.Catalog.Catalog().In(0).DatabaseOf(t.Schema), func(s *Session) error {
		return s.executeUnchecked(ctx, &plan.Plan{Tag: "ALTER TABLE", Tables: []*catalog.Table{t}, Root: &plan.AlterTable{
			Spec: catalog.Change{Base: catalog.TableRef{ID: t.ID, Version: t.Version, Name: t.Name}}, None: true, Validate: []object.OID{id}}})
	})
}

// inOwnSession does the node's own work in a database, in a session that has no client. A panic ends that work, and not the node.
func (b *Backend) inOwnSession(database object.OID, work func(*Session) error) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			b.cfg.Logger.Error("work in the background panicked", "panic", cause, "stack", string(debug.Stack()))
			err = pgerror.Logged()
		}
	}()
	s, err := b.openInternal(database)
	if err != nil {
		return err
	}
	defer s.Close()
	return work(s)
}
