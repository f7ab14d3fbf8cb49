package tables

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/define/depend"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// PutTrigger adds a trigger to the table, or replaces the one with the same name.
func (a *Alterer) PutTrigger(g catalog.Trigger, replace bool) error {
	t := a.Table
	at, found := t.Trigger(g.Name)
	switch {
	case found && !replace:
		return triggerExists(g.Name, t)
	case found && t.Triggers[at].Constraint:
		return pgerror.New(pgerror.DuplicateObject, "trigger \"%s\" for relation \"%s\" is a constraint trigger", g.Name, t.Name)
	case found:
		g.Number = t.Triggers[at].Number
		t.Triggers[at], a.Changed = g, true
		return nil
	case g.Constraint && HasConstraint(t, g.Name):
		return pgerror.New(pgerror.DuplicateObject, "constraint %q for relation %q already exists", g.Name, t.Name)
	case len(t.Triggers) == catalog.MaxTriggers:
		return pgerror.New(pgerror.ProgramLimitExceeded, "tables can have at most %d triggers", catalog.MaxTriggers)
	}
	for slices.ContainsFunc(t.Triggers, func(other catalog.Trigger) bool { return other.Number == g.Number }) {
		g.Number++
	}
	t.Triggers, a.Changed = slices.Insert(t.Triggers, at, g), true
	return nil
}

func triggerExists(name string, t *catalog.Table) error {
	return pgerror.New(pgerror.DuplicateObject, "trigger \"%s\" for relation \"%s\" already exists", name, t.Name)
}

// ExistingTrigger returns the named trigger of the altered table.
func (a *Alterer) ExistingTrigger(name string) (*catalog.Trigger, error) {
	at, found := a.Table.Trigger(name)
	if !found {
		return nil, a.Binder.Privileges.ErrorOr(pgerror.New(pgerror.UndefinedObject, "trigger \"%s\" for table \"%s\" does not exist", name, a.Table.Name))
	}
	return &a.Table.Triggers[at], nil
}

// SetTriggerName renames an existing trigger.
func (a *Alterer) SetTriggerName(from, to string) error {
	t := a.Table
	at, _ := t.Trigger(from)
	if _, taken := t.Trigger(to); to != from && (taken || t.Triggers[at].Constraint && HasConstraint(t, to)) {
		return a.Binder.Privileges.ErrorOr(triggerExists(to, t))
	}
	a.RenameComments(catalog.TriggerComment, from, to)
	t.Triggers[at].Name, a.Changed = to, true
	slices.SortFunc(t.Triggers, func(x, y catalog.Trigger) int { return strings.Compare(x.Name, y.Name) })
	return nil
}

// RemoveTrigger drops the named trigger with its comment, and reports whether it existed.
func (a *Alterer) RemoveTrigger(name string) bool {
	at, found := a.Table.Trigger(name)
	if !found {
		return false
	}
	a.Table.Triggers, a.Changed = slices.Delete(a.Table.Triggers, at, at+1), true
	e := *a.Binder.Config.Catalog.Entry(a.Base.OID, catalog.TableClass)
	if entries := a.Plan.Drop.Entries; len(entries) > 0 {
		e = entries[0]
	}
	comments := len(e.Comments)
	if e.SetComment(catalog.Comment{Target: catalog.TriggerComment, Name: name}); len(e.Comments) < comments {
		a.Plan.Drop.Entries = []catalog.Entry{e}
	}
	return true
}

// setTriggers handles ENABLE and DISABLE TRIGGER.
func (a *Alterer) setTriggers(x *ast.SetTriggers) error {
	mode := map[string]catalog.TriggerMode{"": catalog.OriginTrigger, "replica": catalog.ReplicaTrigger, "always": catalog.AlwaysTrigger}[x.Role]
	if x.Disable {
		mode = catalog.DisabledTrigger
	}
	for i := range a.Table.Triggers {
		if g := &a.Table.Triggers[i]; g.Mode != mode && (x.Name == "" || x.Name == g.Name) {
			g.Mode, a.Changed = mode, true
		}
	}
	a.Changed = a.Changed || a.Table.Division != nil // the subtables may be in another state
	switch {
	case x.Name != "":
		_, err := a.ExistingTrigger(x.Name)
		return err
	case x.User:
		return nil
	}
	return a.setSystemTriggers(x)
}

// checkNotUsedByTrigger fails if a trigger names the column, which prevents changing its type.
func (a *Alterer) checkNotUsedByTrigger(column int) error {
	if users := depend.TriggersUsing(a.Table, column); len(users) > 0 {
		return pgerror.New(pgerror.FeatureNotSupported, "cannot alter type of a column used in a trigger definition").
			WithDetail("%s depends on column %q", depend.Trigger(a.Binder, a.Table, users[0]).Name, a.Table.Columns[column].Name)
	}
	return nil
}

// ErrRowTransitions returns the error for a row trigger with transition tables on a subtable.
func ErrRowTransitions(t *catalog.Table) error {
	kind := "inheritance children"
	if t.HasBound() {
		kind = "partitions"
	}
	return pgerror.New(pgerror.FeatureNotSupported, "ROW triggers with transition tables are not supported on %s", kind)
}
