package plan

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
)

// TransactionMode tells how a statement relates to the session's transaction.
type TransactionMode uint8

const (
	// NoTransaction means that the statement reads no objects from partitions.
	NoTransaction TransactionMode = iota + 1
	// JoinsTransaction means that the statement reads, writes or locks as part of the transaction.
	JoinsTransaction
	// SingleStepDDL changes the schema, privileges or roles. It can be part of a transaction, but needs none.
	SingleStepDDL
	// MultiStepDDL is a schema change that must run in a transaction, for one of three reasons.
	//
	// First, it consists of more than one catalog change.
	//
	// Second, it must verify all existing rows. The transaction keeps the change invisible until the rows pass, and lets
	// the client cancel it without effect. This reason does not apply if the change also builds an index or foreign key,
	// because the build would be too large for one transaction.
	//
	// Third, it may have to wait for a name that another transaction holds, while it holds tables itself. That can
	// deadlock, and deadlocks are detected only between transactions.
	MultiStepDDL
	// Standalone means that the statement cannot be part of a transaction, because it cannot be rolled back.
	Standalone
)

// ChangesSchema reports whether the statement is DDL that can be part of a transaction.
func (m TransactionMode) ChangesSchema() bool { return m == SingleStepDDL || m == MultiStepDDL }

// TransactionMode is like Root.TransactionMode, but also considers the tables and routines that the plan uses.
func (p *Plan) TransactionMode() TransactionMode {
	if p.Routines.Any() {
		return JoinsTransaction
	}
	if _, query := p.Root.(*Query); query && len(p.Tables) == 0 {
		return NoTransaction
	}
	return p.Root.TransactionMode()
}

// ChangesIndexesConcurrently reports whether p is an index command with CONCURRENTLY.
func (p *Plan) ChangesIndexesConcurrently() bool {
	a, ok := p.Root.(*AlterTable)
	return ok && a.Concurrently
}

func (*Utility) TransactionMode() TransactionMode               { return NoTransaction }
func (*Insert) TransactionMode() TransactionMode                { return JoinsTransaction }
func (*Modify) TransactionMode() TransactionMode                { return JoinsTransaction }
func (*ModifyRows) TransactionMode() TransactionMode            { return JoinsTransaction }
func (*LockTable) TransactionMode() TransactionMode             { return JoinsTransaction }
func (*ChangePrivileges) TransactionMode() TransactionMode      { return SingleStepDDL }
func (*ChangeRoles) TransactionMode() TransactionMode           { return SingleStepDDL }
func (*Grant) TransactionMode() TransactionMode                 { return SingleStepDDL }
func (*Move) TransactionMode() TransactionMode                  { return Standalone }
func (*ChangePlacementPolicy) TransactionMode() TransactionMode { return Standalone }
func (*ChangePlacementGroup) TransactionMode() TransactionMode  { return Standalone }
func (*ChangePartition) TransactionMode() TransactionMode       { return Standalone }

func (q *Query) TransactionMode() TransactionMode {
	if q.IsPlacementHistory() {
		return NoTransaction
	}
	return JoinsTransaction
}

func (x *Explain) TransactionMode() TransactionMode {
	if x.Analyze {
		return x.Plan.TransactionMode()
	}
	return NoTransaction
}

func (c *CreateTable) TransactionMode() TransactionMode {
	return ddlMode(c.Parent != nil || !c.Exists && slices.ContainsFunc(c.Spec.Table.ForeignKeys, func(k catalog.ForeignKey) bool { return k.Parent != 0 }))
}

func (c *ChangeSchema) TransactionMode() TransactionMode { return ddlMode(c.ChangesPlacement) }

func (t *Truncate) TransactionMode() TransactionMode { return ddlMode(len(t.Released) > 0) }

func (d *Drop) TransactionMode() TransactionMode {
	return ddlMode(len(d.Altered)+len(d.Reduced)+len(d.Referencing)+len(d.Settings) > 0)
}

func (c *ChangeDefinitions) TransactionMode() TransactionMode {
	return ddlMode(c.TypeRewrite != nil || c.CreatesDatabase() || len(c.Altered)+len(c.Settings) > 0)
}

func (a *AlterTable) TransactionMode() TransactionMode {
	return ddlMode(a.Atomic || !a.Drop.IsEmpty() || len(a.Altered)+len(a.Following) > 0 || a.PlanRewrite != nil ||
		!a.NoOp && (len(a.Definitions.Set) > 0 || a.Spec.NeedsValidation() && !NeedsBuild(a.Spec.Table)))
}

func ddlMode(multiStep bool) TransactionMode {
	if multiStep {
		return MultiStepDDL
	}
	return SingleStepDDL
}

// NeedsBuild reports whether a requested descriptor has a new index or foreign key that must be built from the
// existing rows.
func NeedsBuild(wanted *catalog.Table) bool {
	return slices.ContainsFunc(wanted.Indexes, func(x catalog.Index) bool { return x.OID == 0 && x.Building }) ||
		slices.ContainsFunc(wanted.ForeignKeys, func(k catalog.ForeignKey) bool { return k.OID == 0 && k.Building })
}
