package planner

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/quota"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/define"
	"github.com/ssmr/ssmr/planner/dialect"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/portals"
	"github.com/ssmr/ssmr/planner/prepared"
	"github.com/ssmr/ssmr/planner/rewrite"
	"github.com/ssmr/ssmr/planner/sessionenv"
)

// setsOnlyOptions reports whether a statement can change nothing but the placement of tables.
func setsOnlyOptions(tree ast.Statement) bool {
	if st, ok := tree.(*ast.AlterSchema); ok {
		return st.Options != nil
	}
	st, ok := tree.(*ast.AlterTable)
	return ok && !slices.ContainsFunc(st.Actions, func(a ast.AlterAction) bool {
		_, sets := a.(*ast.SetOptions)
		return !sets
	})
}

// rewriteOnline runs a change of placement as a job, if it rewrites large tables and is a transaction of its own. Otherwise done is
// false.
func (r *statementRun) rewriteOnline(ctx context.Context, p *plan.Plan) (done bool, err error) {
	s, engine := r.s, r.s.backend.deps.Rewrites
	if !setsOnlyOptions(r.st.Tree) || engine == nil || !s.statementIsAlone() || s.tx.InRoutine || s.tx.Modes.ReadOnly {
		return false, nil
	}
	online, err := engine.Suits(ctx, p, s.settings.Derived.Execution)
	if err == nil && !online {
		return false, nil
	}
	if err == nil {
		err = s.runRewrite(ctx, rewrite.Task{Command: p.Tag, Statements: []string{r.st.Text}})
	}
	if r.s.log.Audit(r.st, p, err); err == nil {
		r.result, r.columns = &portals.StaticResult{CommandTag: p.Tag}, nil
	}
	return true, err
}

// runRewrite runs a task with the session's role and search path. The session must have no transaction.
func (s *Session) runRewrite(ctx context.Context, task rewrite.Task) error {
	task.Role = s.identity.Role()
	task.SearchPath, _ = s.settings.Value("search_path")
	if err := s.backend.deps.Rewrites.Run(ctx, s.rewriteSession(), task); err != nil {
		return err
	}
	s.batch.committed, s.batch.tookEffect = s.batch.executed+1, true
	return nil
}

func (s *Session) rewriteSession() rewrite.Session {
	settings := s.settings.Derived.Execution
	return rewrite.Session{
		PID: int32(s.conn.PID), Settings: settings, Progress: s.conn.Activity.SetJobProgress,
		Plan: func(ctx context.Context, snap *catalog.Snapshot, text string) (*plan.Plan, error) {
			tree, err := dialect.Parse(ctx, text)
			if err != nil {
				return nil, err
			}
			s.names.Snapshot() // resolves the search path
			s.frame.PlanGrowthMemory.Release()
			config := s.planner.BindConfig(ctx, &prepared.Statement{}, snap.ForDatabase(s.catalog.Database))
			config.Notice = func(plan.Notice) {} // a job plans its statements several times
			p, err := define.Statement(ctx, tree, config)
			if err != nil {
				return nil, err
			}
			return p, s.backend.deps.Executor.CheckPrivileges(ctx, p, settings)
		},
	}
}

// BackgroundSessions assigns process IDs to sessions without a client.
type BackgroundSessions interface {
	// RunInBackground calls work with a new process ID, and with a context that ends if that process is signaled.
	RunInBackground(ctx context.Context, work func(ctx context.Context, pid uint32) error) error
}

// ResumeRewrites runs the online rewrites whose nodes have failed, one at a time in each database, and with the roles of their
// clients. If ctx ends, a running job is left for the next call on any node.
func (b *Backend) ResumeRewrites(ctx context.Context, sessions BackgroundSessions, jobs *quota.Jobs) {
	orphans, _ := b.deps.Rewrites.Orphans(ctx) // the next call tries again
	stopping := func() bool { return ctx.Err() != nil }
	startByDatabase(jobs, orphans, func(o rewrite.Orphan) object.OID { return o.Database }, func(o rewrite.Orphan) {
		b.cfg.Logger.Info("resuming orphaned online rewrite", "command", o.Command)
		err := b.runJob(ctx, sessions, o.Database, func(ctx context.Context, s *Session) error {
			s.settings.Override("search_path", o.SearchPath)
			return s.roles.RunAs(o.Role, sessionenv.SecurityDefiner, func() error { return b.deps.Rewrites.Resume(ctx, s.rewriteSession(), o, stopping) })
		})
		if err != nil && !stopping() {
			b.cfg.Logger.Warn("could not complete online rewrite", "command", o.Command, "reason", err)
		}
	})
}

// startByDatabase starts a job for each database that has none. The job calls work for that database's items.
func startByDatabase[T any](jobs *quota.Jobs, items []T, databaseOf func(T) object.OID, work func(T)) {
	lists := make(map[quota.Owner][]T)
	for _, item := range items {
		database := quota.Owner(databaseOf(item))
		lists[database] = append(lists[database], item)
	}
	for database, list := range lists {
		jobs.Start(database, func() {
			for _, item := range list {
				work(item)
			}
		})
	}
}

// isStaged reports whether a schema belongs to an unfinished restore or rewrite. Background jobs must not change its tables,
// whose rows are incomplete.
func isStaged(snap *catalog.Snapshot, schema object.OID) bool {
	s := snap.SchemaByID(schema)
	return s != nil && s.Database != 0 && snap.Definitions.Get(s.Database) == nil
}

// databaseOfTable returns the table's catalog.Schema.Database.
func (b *Backend) databaseOfTable(t *catalog.Table) object.OID {
	return b.deps.Catalog.Catalog().ForDatabase(0).DatabaseOf(t.Schema)
}

// runJob calls work in an internal session that other sessions can cancel. The error is suitable for the log.
func (b *Backend) runJob(ctx context.Context, sessions BackgroundSessions, database object.OID, work func(context.Context, *Session) error) error {
	err := sessions.RunInBackground(ctx, func(ctx context.Context, pid uint32) error {
		return b.withInternalSession(database, pid, func(s *Session) error {
			ctx, end := s.beginCall(ctx)
			defer end()
			return work(ctx, s)
		})
	})
	if e := pgerror.As(err); e != nil {
		return pgerror.New(e.Code, "%s", e.Message) // the detail may quote a row
	}
	return err
}
