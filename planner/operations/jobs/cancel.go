package jobs

import (
	"cmp"
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Cancel executes CANCEL JOB, and returns when the job has ended. A job that was about to commit may have taken effect.
func (r *Registry) Cancel(ctx context.Context, actor *catalog.Actor, id int64) error {
	e, err := r.find(ctx, id)
	switch {
	case err != nil:
		return err
	case e == nil:
		return pgerror.New(pgerror.UndefinedObject, "job %d does not exist", id).WithHint("It may have ended. See ssmr.jobs.")
	case !e.mayCancel(actor, r.deps.Catalog.Catalog()):
		return errDenied(id)
	}
	if err := r.stop(ctx, actor, e); err != nil {
		return err
	}
	r.canceled.Add(1)
	return nil
}

// stop ends a job. The request is not stored, so stop follows the job until its record is gone: the owner may fail before it has
// undone its work, and another node may then resume the job.
func (r *Registry) stop(ctx context.Context, actor *catalog.Actor, e *entry) (err error) {
	var signaled int64 // the statementID of the last owner that has received the request
	for delay := new(backoff.Exponential); e != nil; {
		switch {
		case e.owner != nil && e.owner.PID == 0:
			return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "cannot cancel job %d because a node of an earlier release runs it", e.id)
		case e.owner == nil:
			// The internal session counts as the owner, so that later searches do not resume the job.
			err := r.Sessions.RunInternal(ctx, e.Database, applicationName(e.id), e.Abort)
			if !pgerror.HasCode(err, pgerror.ObjectInUse) {
				return err
			}
		case !isInternal(e.owner) && !e.mayCancel(actor, r.deps.Catalog.Catalog()): // another client has taken over
			return errDenied(e.id)
		case signaled != statementID(e.owner):
			if err := r.deps.CancelStatement(ctx, e.owner); err != nil {
				return errInterrupted(e.id, err)
			}
			signaled = statementID(e.owner)
		}
		id := e.id
		if !backoff.Sleep(ctx, delay.Next(10*time.Millisecond, time.Second)) {
			return errInterrupted(id, context.Cause(ctx))
		}
		if e, err = r.find(ctx, id); err != nil {
			return errInterrupted(id, err)
		}
	}
	return nil
}

func errDenied(id int64) error {
	return pgerror.New(pgerror.InsufficientPrivilege, "permission denied to cancel job %d", id).
		WithDetail("A role may cancel its own jobs, and those whose sessions it may signal. Only a superuser may cancel a superuser's statement.")
}

func errInterrupted(id int64, cause error) error {
	return pgerror.New(pgerror.StatementCompletionUnknown, "could not confirm that job %d has ended", id).
		WithDetail("%v", cause).WithHint("Repeat the statement if ssmr.jobs still lists the job.")
}

// find returns the current state of a job, or nil. It also accepts the ID that the job had before its record was created.
func (r *Registry) find(ctx context.Context, id int64) (*entry, error) {
	if err := r.deps.Catalog.Refresh(ctx); err != nil {
		return nil, err
	}
	records, err := r.records(ctx)
	if err != nil {
		return nil, err
	}
	sessions, err := r.Sessions.Activity(ctx)
	for _, e := range withOwners(records, sessions, r.deps.Catalog.Catalog()) {
		if e.id == id || e.owner != nil && statementID(e.owner) == id {
			return &e, err
		}
	}
	return nil, err
}

// clientRole returns the login role of the owner. It returns nil if the job has no client.
func (e *entry) clientRole(snap *catalog.Snapshot) *catalog.Role {
	if e.owner == nil || isInternal(e.owner) {
		return nil
	}
	return cmp.Or(snap.Role(e.owner.User), snap.RoleByID(catalog.BootstrapRole)) // only a superuser may cancel the job of a dropped role
}

// belongsTo reports whether an actor has the privileges of the job's role, or those of its client.
func (e *entry) belongsTo(actor *catalog.Actor, snap *catalog.Snapshot) bool {
	client := e.clientRole(snap)
	return actor.Superuser || e.Role != 0 && actor.HasPrivilegesOf(e.Role) || client != nil && actor.HasPrivilegesOf(client.ID)
}

// mayCancel extends the rules of pg_cancel_backend to the job's role.
func (e *entry) mayCancel(actor *catalog.Actor, snap *catalog.Snapshot) bool {
	client := e.clientRole(snap)
	if client != nil && client.Superuser {
		return actor.Superuser
	}
	return e.belongsTo(actor, snap) || client != nil && actor.HasPrivilegesOf(catalog.SignalBackend)
}
