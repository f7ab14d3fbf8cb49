package jobs

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/operations/advisor"
	"github.com/ssmr/ssmr/planner/operations/rewrite"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/sysviews/counters"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// Kind is a source of jobs.
type Kind struct {
	// Name appears in ssmr.jobs and in the log.
	Name string
	// List returns the unfinished jobs of all databases. It may be called concurrently, and must not wait for any client.
	List func(context.Context) ([]Job, error)
	// Interval is the pause between two searches for jobs without an owner. It is 0 if no job has a Run function.
	Interval time.Duration
	// AnyNode makes all nodes search, instead of the oracle's leader alone. Job.Run must then begin by claiming the record.
	AnyNode bool
	// Periodic means that List returns maintenance that is due. Such a job is visible, and can be canceled, only while
	// it runs and has reported its progress to stmt.Settings.JobProgress.
	Periodic bool
}

// Job describes one record.
type Job struct {
	// Key identifies the job within its kind. It must be the same on all nodes.
	Key any
	// Database is 0 for the initial database. A node runs one job of each kind and database at a time.
	Database object.OID
	// Role and its members may see and cancel the job. It is 0 if the job belongs to the cluster.
	Role object.RoleID
	// Table is the job's only table, or nil.
	Table *catalog.Table
	// Progress is shown unless the owner reports its own.
	Progress pgcatalog.JobProgress
	// Partitions is 0 if the job does not count them, and PartitionsDone is nil if it does not finish them one by one.
	Partitions     int
	PartitionsDone *int

	// OwnedBy recognizes the session whose statement has created the record. It is nil if only the registry runs the job.
	OwnedBy func(*pgcatalog.Activity) bool
	// Grace is how long the job must have no owner before it is resumed. It is 0 if the job has not begun.
	Grace time.Duration
	// Run does the work and removes the record. If Canceled(ctx), it undoes the work instead. The record may have changed since
	// it was listed. Run is nil if this node must not start the job now.
	Run func(ctx context.Context, s Session) error
	// Abort undoes a job that has no owner, and removes its record. It fails with 55006 if the job has an owner after all. It
	// is required unless the kind is periodic.
	Abort func(ctx context.Context, s Session) error
}

// Session is an internal session of a superuser, in the job's database.
type Session interface {
	// Settings returns the settings for calls to the executor. Their function JobProgress reports the job's progress.
	Settings() *stmt.Settings
	// Query runs one statement and discards its result.
	Query(ctx context.Context, sql string) error
	// Execute runs a plan without checking privileges or firing triggers.
	Execute(ctx context.Context, p *plan.Plan) error
	// ConvertDefinition runs the plan of define.Convert. It waits at most lockTimeout for a table.
	ConvertDefinition(ctx context.Context, id object.OID, lockTimeout time.Duration) error
	// Advise completes the input with the measurements of the database, and passes it to advise.
	Advise(ctx context.Context, advise func(context.Context, advisor.Input) (*advisor.Advice, error), in advisor.Input) (*advisor.Advice, error)
	// Counters returns the cumulative statistics of the database, summed over the nodes that respond.
	Counters(ctx context.Context) (counters.Values, error)
	// ForRewrite calls run with the role and the search path of a task.
	ForRewrite(task rewrite.Task, run func(rewrite.Session) error) error
}

// Canceled reports whether a user has canceled the job of ctx. If ctx ends for another reason, the node is stopping.
func Canceled(ctx context.Context) bool {
	return pgerror.HasCode(context.Cause(ctx), pgerror.QueryCanceled)
}

// newID derives the ID of a job, so that all nodes agree on it. The result has twelve digits.
func newID(kind string, key ...any) int64 {
	sum := sha256.Sum256(fmt.Appendln(nil, kind, key))
	return int64(1e11 + binary.BigEndian.Uint64(sum[:])%9e11)
}

// statementKind is the kind of the jobs that have no record.
const statementKind = "statement"

// statementID returns the ID that a session's statement has until it creates a record.
func statementID(s *pgcatalog.Activity) int64 {
	if isInternal(s) { // all its statements belong to one job
		return newID(statementKind, s.PID, s.Began)
	}
	return newID(statementKind, s.PID, s.Began, s.QueryBegan)
}

// applicationName returns the application_name of the internal session that runs a job.
func applicationName(id int64) string { return fmt.Sprint("ssmr job ", id) }

func isInternal(s *pgcatalog.Activity) bool {
	return s.Client == "" && s.User == catalog.Bootstrap().Name
}

// entry is a job with its owner.
type entry struct {
	Job
	id       int64
	kind     string
	periodic bool
	owner    *pgcatalog.Activity // nil if no node has reported one
}

func (k *Kind) entries(ctx context.Context) (list []entry, _ error) {
	jobs, err := k.List(ctx)
	for _, j := range jobs {
		list = append(list, entry{Job: j, id: newID(k.Name, j.Key), kind: k.Name, periodic: k.Periodic})
	}
	return list, err
}

// findOwner sets e.owner to the session that has worked on the job for the longest time.
func (e *entry) findOwner(sessions []pgcatalog.Activity) {
	name := applicationName(e.id)
	for i := range sessions {
		s := &sessions[i]
		// User code in a job can change application_name, so the name counts only within the job's database.
		runsIt := s.Application == name && isInternal(s) && s.DatabaseOID == e.Database
		owns := runsIt || e.OwnedBy != nil && e.OwnedBy(s)
		if owns && (e.owner == nil || s.QueryBegan < e.owner.QueryBegan) {
			e.owner = s
		}
	}
}
