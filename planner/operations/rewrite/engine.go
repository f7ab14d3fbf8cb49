package rewrite

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/throttle"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

// Dependencies are the services that an Engine calls. All are required.
type Dependencies struct {
	Executor *execute.Executor
	Changes  *changelog.Log
	Throttle *throttle.Throttle
	Logger   *slog.Logger
	// BeginStaging starts the catalog transaction of one attempt.
	BeginStaging func() Staging
	// NewPreview returns a preview that starts from a catalog, and allocates consecutive OIDs from firstOID.
	NewPreview func(snap *catalog.Snapshot, firstOID object.OID) Preview
	// TimestampSnapshot is partitions.Client.TimestampSnapshot.
	TimestampSnapshot func(ctx context.Context, parts []object.PartitionID) (routing.Snapshot, hlc.Timestamp, error)
}

// Staging is oracle.Staging, which describes the methods.
type Staging interface {
	Reserve(ctx context.Context, n int) (oids []object.OID, version uint64, err error)
	Stage(ctx context.Context, build func(*catalog.Snapshot) (*catalog.StagingStep, error)) error
	Hold(ctx context.Context, tables []*catalog.Table) (object.SchemaVersion, error)
	Commit(ctx context.Context, build func(*catalog.Snapshot) (*catalog.StagingStep, error)) error
	Close(ctx context.Context)
}

// Preview is oracle.Preview, which describes the methods.
type Preview interface {
	Catalog() *catalog.Snapshot
	NextOID() object.OID
	AlterTable(catalog.TableChange) error
	ChangeSchema(catalog.SchemaChange) error
	ChangeDefinitions(catalog.DefinitionChange) error
}

// Engine runs the online rewrites of a node. It is safe for concurrent use.
type Engine struct {
	Dependencies
	completed, restarts, spreads, undoneSpreads atomic.Int64
	// running counts the jobs, and rowsLeft the rows that remain in their current phases.
	running, rowsLeft atomic.Int64
}

// New returns an Engine. It runs no background work.
func New(deps Dependencies) *Engine { return &Engine{Dependencies: deps} }

// Counters returns the engine's counters since it was created. The caller fills in Node.
func (e *Engine) Counters() []status.Counter {
	return []status.Counter{
		{Name: "online_rewrites", Value: e.completed.Load()}, {Name: "online_rewrite_restarts", Value: e.restarts.Load()},
		{Name: "auto_spreads", Value: e.spreads.Load()}, {Name: "auto_spreads_undone", Value: e.undoneSpreads.Load()},
		{Name: "online_rewrites_running", Value: e.running.Load()}, {Name: "online_rewrite_rows_left", Value: e.rowsLeft.Load()},
	}
}

// Task is everything that another node needs to repeat a job. The oracle stores it.
type Task struct {
	Command string `json:"command"` // the command tag
	// Statements take effect together. They may only set and reset options, or make a unique index the primary key.
	Statements []string      `json:"statements"`
	Role       object.RoleID `json:"role"`
	SearchPath string        `json:"search_path"`
	// SpreadReason is set if the server has started the job. See catalog.AutoSpread.
	SpreadReason   string  `json:"spread_reason,omitempty"`
	SpreadBaseline float64 `json:"spread_baseline,omitempty"`
	UndoesSpread   bool    `json:"undoes_spread,omitempty"`
	// Tables lists the tables that are rewritten. Run sets it. A job is resumed only if it would rewrite the same ones.
	Tables []object.TableID `json:"tables"`
}

// Session describes the session that runs a job.
type Session struct {
	PID      int32
	Settings *stmt.Settings
	// Plan plans a statement against a catalog of all databases, and checks its privileges.
	Plan func(ctx context.Context, snap *catalog.Snapshot, statement string) (*plan.Plan, error)
}

// endTimeout limits the wait for the oracle at the end of a job.
const endTimeout = 10 * time.Second

// job is one execution of a Task.
type job struct {
	*Engine
	session  Session
	task     Task
	lease    *changelog.Lease
	progress pgcatalog.JobProgress
	rowsLeft int64 // the job's part of Engine.rowsLeft
	resumed  bool
}

// newJob returns a job, which the caller must close.
func (e *Engine) newJob(s Session, task Task) *job {
	e.running.Add(1)
	settings := *s.Settings
	settings.MaxStaleness, settings.Untracked, s.Settings = 0, true, &settings
	return &job{Engine: e, session: s, task: task, progress: pgcatalog.JobProgress{Command: task.Command}}
}

// close removes the job from ssmr.jobs and from the metrics.
func (j *job) close() {
	j.progress = pgcatalog.JobProgress{}
	j.advance(0)
	j.running.Add(-1)
}

// Run executes a task. After 40003 the task may have taken effect, or may do so later. After any other error it has had no
// effect. routing.ErrReplan means that the job could not begin because of another schema change.
func (e *Engine) Run(ctx context.Context, s Session, task Task) error {
	j := e.newJob(s, task)
	defer j.close()
	c, err := j.planChange(ctx, j.catalog(), placeholderOID)
	if err != nil {
		return err
	}
	j.task.Tables = c.rewrittenIDs()
	j.beginPhase("starting the change log", 0)
	consumer := changelog.Consumer{Kind: changelog.Rewrite, Name: strings.ToLower(rand.Text()), Database: s.Settings.Database}
	if j.lease, err = j.Changes.Create(ctx, consumer, s.PID); err != nil {
		return j.clientError(ctx, err)
	}
	stored, err := json.Marshal(j.task)
	if err == nil { // only now, because a failed Create may leave its consumer behind
		j.lease.SetTask(string(stored))
		err = j.run(ctx)
	}
	if err == nil {
		j.verifyMarks(ctx)
	}
	return j.end(ctx, err)
}

// Record is the oracle's record of a job, which is a consumer of the change log.
type Record struct {
	Task     // zero until the change log has started
	Name     string
	Database object.OID
	PID      int32 // the session that holds the consumer's lease, or 0
}

// Records lists the unfinished jobs of all nodes.
func (e *Engine) Records(ctx context.Context) (list []Record, err error) {
	log, err := e.Changes.Status(ctx)
	for _, c := range log.Consumers {
		if c.Kind != changelog.Rewrite {
			continue
		}
		r := Record{Name: c.Name, Database: c.Database}
		if format.Unmarshal([]byte(c.Task), &r.Task) != nil {
			r.Task = Task{}
		}
		if c.Active(log.Now) {
			r.PID = c.Holder.PID
		}
		list = append(list, r)
	}
	return list, err
}

// Abort removes the record of an orphaned job. The oracle drops its shadow tables. The error is 55006 if the job's node is alive.
func (e *Engine) Abort(ctx context.Context, r Record) error {
	if err := e.Changes.Drop(ctx, changelog.Rewrite, r.Name); !pgerror.HasCode(err, pgerror.UndefinedObject) {
		return err
	}
	return nil
}

// Resume runs an orphaned job from its beginning. If the job fails while stopping returns true, it becomes an orphan again.
func (e *Engine) Resume(ctx context.Context, s Session, r Record, stopping func() bool) (err error) {
	j := e.newJob(s, r.Task)
	j.resumed = true
	defer j.close()
	j.lease, err = j.Changes.Acquire(ctx, changelog.Rewrite, r.Name, s.PID)
	if pgerror.HasCode(err, pgerror.UndefinedObject, pgerror.ObjectInUse) { // the job has ended, or its node is alive
		return nil
	} else if err != nil {
		return err
	}
	if err = j.run(ctx); err != nil && stopping() {
		j.lease.Release(ctx)
		return err
	}
	j.verifyMarks(ctx) // also after an error, because the failed node may have published the tables
	return j.end(ctx, err)
}

// run makes attempts until one has reached its commit.
func (j *job) run(ctx context.Context) error {
	for retries := (retryBudget{}); ; retries.pause(ctx) {
		a := &attempt{job: j, staging: j.BeginStaging()}
		err := a.run(ctx)
		if err == nil || a.inDoubt {
			return err
		}
		if !retries.allow(ctx, err) {
			return j.clientError(ctx, err)
		}
		j.restarts.Add(1)
		j.Logger.Info("restarting online rewrite", "table", j.progress.ID, "phase", j.progress.Phase, "reason", err)
		j.beginPhase("waiting to restart", 0)
	}
}

// checkTables fails if the job would now rewrite other tables than at its start. A client has then replaced or truncated them.
// The job of a client that is still waiting continues anyway, as if its statement had been sent later.
func (j *job) checkTables(c *change) error {
	if j.resumed && !slices.Equal(c.rewrittenIDs(), j.task.Tables) {
		return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "the tables have been replaced since the job began")
	}
	return nil
}

// end removes the oracle's record of the job, and returns the statement's result.
func (j *job) end(ctx context.Context, result error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), endTimeout)
	defer cancel()
	held := j.lease.Flush(ctx) // Drop also succeeds if another node has finished the job
	lost := pgerror.HasCode(held, pgerror.ObjectNotInPrerequisiteState)
	if dropped := j.lease.Drop(ctx); result == nil || lost || held == nil && dropped == nil {
		return result
	}
	return pgerror.New(pgerror.StatementCompletionUnknown, "%s was interrupted, and may continue on another node", j.task.Command).
		WithDetail("%v", result).WithHint("Check ssmr.jobs and ssmr.tables.")
}

// clientError converts the error of an attempt that has had no effect. The result does not make the session restart the statement.
func (j *job) clientError(ctx context.Context, err error) error {
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case isTransient(err):
		return pgerror.New(pgerror.SerializationFailure, "%s was repeatedly interrupted by failures or concurrent schema changes", j.task.Command).
			WithDetail("%v", err).WithHint("The statement did not take effect and can be retried.")
	}
	return err
}

func (j *job) catalog() *catalog.Snapshot { return j.Executor.Transactions().Catalog(nil) }

// beginPhase reports a new phase with the given number of rows, or an unmeasured one if that is 0.
func (j *job) beginPhase(phase string, rows int64) {
	p := &j.progress
	if p.Phase, p.Unit, p.Done, p.Total = phase, "", 0, rows; rows > 0 {
		p.Unit = "rows"
	}
	j.advance(0)
}

func (j *job) advance(rows int) {
	j.progress.Done += int64(rows)
	left := max(j.progress.Total-j.progress.Done, 0)
	j.Engine.rowsLeft.Add(left - j.rowsLeft)
	j.rowsLeft = left
	j.session.Settings.JobProgress(j.progress)
}
