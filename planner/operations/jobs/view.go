package jobs

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

// viewTimeout limits each call of Rows, so that the view stays usable while the oracle or a partition has no leader.
const viewTimeout = 2 * time.Second

// Rows returns the rows of ssmr.jobs that a viewer may see.
func (r *Registry) Rows(ctx context.Context, viewer status.Viewer) ([][]datum.Datum, error) {
	records := withinTimeout(ctx, r.deps.Executor.RoundTrip(), r.records)
	sessions, err := r.Sessions.Activity(ctx)
	if err != nil {
		return nil, err
	}
	snap, actor := r.deps.Catalog.Catalog(), viewer.Actor
	list := slices.DeleteFunc(withOwners(records, sessions, snap), func(e entry) bool {
		return actor != nil && !actor.HasPrivilegesOf(catalog.Monitor) && !e.belongsTo(actor, snap)
	})
	var locks pgcatalog.LockState
	if slices.ContainsFunc(list, func(e entry) bool { return e.owner != nil }) {
		locks = withinTimeout(ctx, r.deps.Executor.RoundTrip(), r.deps.Executor.Contention)
		locks.FindSessions(sessions)
	}
	slices.SortFunc(list, func(a, b entry) int {
		return cmp.Or(cmp.Compare(a.Database, b.Database), cmp.Compare(a.Progress.ID, b.Progress.ID), cmp.Compare(a.id, b.id))
	})
	rows := make([][]datum.Datum, len(list))
	for i := range list {
		rows[i] = list[i].row(snap, &locks, viewer.InitialDatabase)
	}
	return rows, nil
}

// withinTimeout returns the result of get, which may be incomplete.
func withinTimeout[T any](ctx context.Context, roundTrip time.Duration, get func(context.Context) (T, error)) T {
	ctx, cancel := context.WithTimeout(ctx, viewTimeout+4*roundTrip)
	defer cancel()
	result, _ := get(ctx)
	return result
}

func (e *entry) row(snap *catalog.Snapshot, locks *pgcatalog.LockState, initialDatabase string) []datum.Datum {
	var table, schema, role string
	if e.Table != nil {
		table, schema = e.Table.Name, snap.SchemaName(e.Table.Schema)
	}
	if r := cmp.Or(snap.RoleByID(e.Role), e.clientRole(snap)); r != nil {
		role = r.Name
	}
	partitionsDone, pid := datum.Null, datum.Null
	if e.PartitionsDone != nil {
		partitionsDone = datum.NewInt(int64(*e.PartitionsDone))
	}
	var blockers []datum.Datum
	if e.owner != nil {
		pid = datum.NewInt(int64(e.owner.PID))
		for _, other := range locks.Blockers(e.owner.PID) {
			blockers = append(blockers, datum.NewInt(int64(other)))
		}
	}
	p := e.progress()
	return []datum.Datum{
		text(p.Command), text(p.ID), text(table), text(schema), integerIf(e.Partitions > 0, int64(e.Partitions)), partitionsDone, pid,
		text(p.Phase), integerIf(p.Unit != "", p.Done), integerIf(p.Unit != "", max(p.Total, p.Done)), text(p.Unit),
		datum.NewInt(e.id), text(e.kind), text(status.DatabaseName(snap, e.Database, initialDatabase)), text(role),
		text(e.waitsFor(snap, locks)), datum.NewArray(datum.Int4, blockers),
	}
}

// progress combines the record with the owner's report.
func (e *entry) progress() pgcatalog.JobProgress {
	p := e.Progress
	switch s := e.owner; {
	case s == nil:
	case s.Building != nil:
		p.Phase = "building"
		if s.Building.RowsDone > 0 {
			p.Unit, p.Done, p.Total = "rows", s.Building.RowsDone, s.Building.Rows
		}
	case s.Job.Command != "":
		return s.Job
	}
	return p
}

// waitsFor describes the reason why a job does not advance, or returns "".
func (e *entry) waitsFor(snap *catalog.Snapshot, locks *pgcatalog.LockState) string {
	if e.owner == nil && e.Grace > 0 {
		return "a new owner"
	}
	for _, l := range locks.Locks {
		if l.Granted || e.owner == nil || cmp.Or(l.PID, locks.PIDs[l.Transaction]) != e.owner.PID {
			continue
		}
		if l.Row || !l.Target.IsZero() {
			return "a row lock"
		}
		if t := snap.Tables.Get(l.Table); t != nil {
			return "a lock on table " + t.Name
		}
		return "a lock"
	}
	if what, found := strings.CutPrefix(e.progress().Phase, "waiting for "); found {
		return what
	}
	if e.Table != nil && e.Table.Fenced && e.kind != statementKind {
		return "schema changes"
	}
	return ""
}

// text returns NULL for an empty string.
func text(s string) datum.Datum {
	if s == "" {
		return datum.Null
	}
	return datum.NewText(s)
}

func integerIf(known bool, n int64) datum.Datum {
	if !known {
		return datum.Null
	}
	return datum.NewInt(n)
}
