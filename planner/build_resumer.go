package planner

import (
	"context"
	"runtime/debug"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/quota"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plan"
)

// BuildResumer resumes builds of unique indexes and foreign keys that were orphaned when their node stopped.
//
// A build whose session is still running also looks orphaned if that session's node fails to report its activity.
// Resuming such a build is harmless: both builders check all rows in transactions, and the first to finish decides
// the outcome.
type BuildResumer struct {
	backend *Backend
	// candidates lists the tables whose builds looked orphaned in the previous call of Resume, with their descriptor
	// versions at that time. A build that looks orphaned only once may have just been started by a session, so
	// Resume acts only if it sees the same version in two consecutive calls.
	candidates map[object.OID]object.SchemaVersion
}

// NewBuildResumer returns a BuildResumer, which is not safe for concurrent use.
func (b *Backend) NewBuildResumer() *BuildResumer { return &BuildResumer{backend: b} }

// Resume starts jobs for the builds that the previous call found orphaned and that are still orphaned. If existing rows
// violate the index or constraint, the build is rolled back.
func (u *BuildResumer) Resume(ctx context.Context, jobs *quota.Jobs) {
	b, seen := u.backend, u.candidates
	u.candidates = make(map[object.OID]object.SchemaVersion)
	var left []*catalog.Table
	for t := range b.deps.Catalog.Catalog().Tables.Values() {
		if len(t.BuildsInProgress()) > 0 {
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
	var orphaned []*catalog.Table
	for _, t := range left {
		switch version, known := seen[t.OID]; {
		case built[t.OID]:
		case !known || version != t.Version:
			u.candidates[t.OID] = t.Version
		default:
			orphaned = append(orphaned, t)
		}
	}
	startByDatabase(jobs, orphaned, b.databaseOfTable, func(t *catalog.Table) {
		for _, id := range t.BuildsInProgress() {
			b.cfg.Logger.Info("resuming orphaned index or constraint build", "table", t.Name, "oid", id)
			if err := b.finishBuild(ctx, t, id); err != nil {
				if e := pgerror.As(err); e != nil && t.Rules.RequiresRegion() {
					err = pgerror.New(e.Code, "message omitted, because it may quote a row")
				}
				b.cfg.Logger.Warn("could not complete index or constraint build", "table", t.Name, "oid", id, "reason", err)
			}
		}
	})
}

// finishBuild builds an index or a foreign key of a table in an internal session.
func (b *Backend) finishBuild(ctx context.Context, t *catalog.Table, id object.OID) error {
	return b.withInternalSession(b.databaseOfTable(t), 0, func(s *Session) error {
		return s.executeUnchecked(ctx, &plan.Plan{Tag: "ALTER TABLE", Tables: []*catalog.Table{t}, Root: &plan.AlterTable{
			Spec: catalog.TableChange{Base: catalog.TableRef{ID: t.ID, Version: t.Version, Name: t.Name}}, NoOp: true, Validate: []object.OID{id},
			Concurrently: t.ForeignKeyByOID(id) == nil,
		}})
	})
}

// withInternalSession runs background work in a database, in a session without a client. It converts a panic to an
// error so that the node keeps running. pid is 0 unless other sessions can signal this one.
func (b *Backend) withInternalSession(database object.OID, pid uint32, work func(*Session) error) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			b.cfg.Logger.Error("background work panicked", "panic", cause, "stack", string(debug.Stack()))
			err = pgerror.OpaqueInternal()
		}
	}()
	s, err := b.openInternal(database, pid)
	if err != nil {
		return err
	}
	defer s.Close()
	return work(s)
}
