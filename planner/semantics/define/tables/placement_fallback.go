package tables

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/sqlquote"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
)

// A schema change that works without placement also works with it. If the change removes what the placement depends
// on, the placement falls back to hash with a notice. Only a region requirement makes the change fail instead.

// suspendedGroups records the placement groups of a table while an ALTER TABLE changes its storage key.
type suspendedGroups struct {
	catalog.PlacementGroup
	columns []int
}

func (a *Alterer) isGroupColumn(column int) bool {
	return slices.Contains(a.Table.PrimaryKey[:a.Table.Placement.Group.Columns], column)
}

// changeStorageKey schedules the reinsert that a new storage key requires. The table has no placement groups until
// restoreGroups or finishFollow, so that the statement's actions see only the declared primary key.
func (a *Alterer) changeStorageKey() {
	t := a.Table
	a.stopFollowing()
	if g := t.Placement.Group; g.Columns > 0 {
		a.suspended = &suspendedGroups{g, slices.Clone(t.PrimaryKey[:g.Columns])}
		a.ungroup()
	}
	a.ScheduleReinsert()
}

// restoreGroups undoes the effect of changeStorageKey on the option placement.group, or lets the placement fall back.
func (a *Alterer) restoreGroups() error {
	t, s := a.Table, a.suspended
	if s == nil {
		return nil
	}
	a.suspended = nil
	if err := a.CompleteStorageKey(); err != nil {
		return err
	}
	if reason := a.whyGroupsAreLost(s); reason != "" {
		return a.leaveGroups(s, reason)
	}
	t.Placement.Group = s.PlacementGroup
	if len(t.PrimaryKey) >= s.Columns && slices.Equal(t.PrimaryKey[:s.Columns], s.columns) {
		return nil
	}
	return a.prefixKey(s.columns)
}

// whyGroupsAreLost returns a sentence that says why the altered table cannot have its placement groups, or "" if it can.
func (a *Alterer) whyGroupsAreLost(s *suspendedGroups) string {
	other := otherGroupMember(a.Binder, a.Base)
	for n, i := range s.columns {
		switch c := &a.Table.Columns[i]; {
		case c.Dropped:
			return fmt.Sprintf("Column %q of option %q is dropped.", a.Base.Columns[i].Name, catalog.GroupOption)
		case !c.NotNull:
			return fmt.Sprintf("Column %q of option %q becomes nullable.", c.Name, catalog.GroupOption)
		case checkStorageKeyType(c.Type) != nil:
			return fmt.Sprintf("A column of type %s cannot be used in option %q.", c.Type, catalog.GroupOption)
		case other != nil && other.KeyTypes()[n] != c.Type:
			return fmt.Sprintf("Column %q has type %s, but table %q identifies the placement groups by type %s.",
				c.Name, c.Type, other.Name, other.KeyTypes()[n])
		}
	}
	return ""
}

// leaveGroups gives a table that has lost its placement groups another placement. If possible, the table follows a foreign
// key that leads to the same placement groups.
func (a *Alterer) leaveGroups(s *suspendedGroups, reason string) error {
	t := a.Table
	if c := a.regionColumn(); c >= 0 && !t.Columns[c].Dropped && !slices.Contains(t.PrimaryKey, c) {
		return pgerror.New(pgerror.DependentObjectsStillExist, "rows of table %q would leave their regions", t.Name).WithDetail("%s", reason).
			WithHint("Set option %q to other columns first. To allow any region, use %s.",
				catalog.GroupOption, alterStatement(a.Binder, t, "RESET (require_column)"))
	}
	if err := a.checkKeepsSharedRegion(); err != nil {
		return err
	}
	t.Placement = catalog.Placement{Policy: catalog.HashPolicy}
	message := fmt.Sprintf("table %q leaves placement groups %q and is now placed by hash", t.Name, s.Name)
	restore := setPlacementAction(a.Base.Placement.Policy, a.Base.PlacementOptions())
	if k := a.keyToGroups(s); k != nil {
		a.useDefaultPlacement(k.Name)
		message, restore = fmt.Sprintf("table %q now follows foreign key %q", t.Name, k.Name), resetFollow+", "+restore
	}
	a.Plan.Notices = append(a.Plan.Notices, plan.Notice{Code: pgerror.SuccessfulCompletion, Message: message, Detail: reason,
		Hint: fmt.Sprintf("To restore the placement, adapt the columns and use %s.", alterStatement(a.Binder, t, restore))})
	return nil
}

// keyToGroups returns a foreign key that keeps each row in its placement group if the table follows it, or nil.
func (a *Alterer) keyToGroups(s *suspendedGroups) *catalog.ForeignKey {
	if !a.follow.mayStart || a.regionColumn() >= 0 {
		return nil
	}
	for i := range a.Table.ForeignKeys {
		k, awaiting := &a.Table.ForeignKeys[i], *a.Table
		awaiting.Placement.AwaitedKey = k.Name
		parent, reason := followedParent(a.Binder, &awaiting, nil, a.keyWillBeValid)
		if reason == nil && parent.Placement.Group.ID == s.ID && slices.EqualFunc(s.columns, parent.PrimaryKey[:s.Columns], func(own, its int) bool {
			at := slices.Index(k.Columns, own)
			return at >= 0 && k.ParentColumns[at] == its
		}) {
			return k
		}
	}
	return nil
}

// setPlacementAction returns the SET clause that chooses a placement policy and options.
func setPlacementAction(policy string, options map[string]string) string {
	list := []string{"placement = " + sqlquote.Literal(policy)}
	for _, name := range slices.Sorted(maps.Keys(options)) {
		list = append(list, sqlquote.Literal(name)+" = "+sqlquote.Literal(options[name]))
	}
	return "SET (" + strings.Join(list, ", ") + ")"
}

// renameInPolicyOptions replaces a column's name in the policy's options whose names end in "column" or "columns". It does
// nothing while another table that shares the options has a column with the old name.
func (a *Alterer) renameInPolicyOptions(from, to string) {
	t := a.Table
	if t.Follows() || t.InSchemaGroup() || otherMemberHasColumn(a.Binder, t, from) {
		return
	}
	options := maps.Clone(t.Placement.Options)
	for name, value := range options {
		switch {
		case strings.HasSuffix(name, "column") && value == from:
			options[name] = to
		case strings.HasSuffix(name, "columns"):
			names := strings.Split(value, ",")
			if i := slices.IndexFunc(names, func(n string) bool { return strings.TrimSpace(n) == from }); i >= 0 {
				names[i] = strings.Replace(names[i], from, to, 1)
				options[name] = strings.Join(names, ",")
			}
		}
	}
	if !maps.Equal(options, t.Placement.Options) {
		a.changeSharedPolicy(func(p *catalog.Placement) { p.Options = options })
	}
}

// otherMemberHasColumn reports whether a table that shares the placement groups of t shows the named column to the policy.
func otherMemberHasColumn(b *core.Binder, t *catalog.Table, name string) bool {
	return t.Grouped() && slices.ContainsFunc(b.Config.Catalog.GroupTables(t.Placement.Group.ID), func(m *catalog.Table) bool {
		return m.ID != t.ID && !m.Follows() && slices.ContainsFunc(m.Columns, func(c catalog.Column) bool { return c.HasName(name) })
	})
}

// changeSharedPolicy applies a change of the policy or its options to the altered table, and to all tables that share its
// placement groups. The table's own following tables are left to alterFollowingTables.
func (a *Alterer) changeSharedPolicy(change func(*catalog.Placement)) {
	change(&a.Table.Placement)
	if !a.Table.Grouped() {
		return
	}
	for _, m := range a.Binder.Config.Catalog.GroupTables(a.Table.Placement.Group.ID) {
		if !followsTransitively(a.Binder, m, a.Base) {
			change(&a.mutableTable(m).Placement)
		}
	}
}

// mayLackPolicyColumn reports whether t can have the placement p although it lacks the column that p reads. Another table of
// its placement groups must have the column. A dump may create that table later.
func mayLackPolicyColumn(b *core.Binder, t *catalog.Table, p *catalog.Placement) bool {
	return t.Placement.Group.Columns > 0 && !t.InSchemaGroup() && t.LacksColumnOf(p) &&
		(b.Config.ForwardReferences || otherMemberHasColumn(b, t, p.PolicyColumn()))
}

// adaptPolicy lets the placement policy fall back to hash if it accepted the table before the statement, and no longer does.
// No row moves.
func (a *Alterer) adaptPolicy(ctx context.Context) {
	b, t, old := a.Binder, a.Table, &a.Base.Placement
	_, rejected := resolvePlacement(ctx, b, t, t.Placement.Policy, t.Placement.Options)
	if rejected == nil {
		a.reportPolicyColumns(ctx)
		return
	}
	if _, err := resolvePlacement(ctx, b, a.Base, old.Policy, old.Options); err != nil && !a.Base.LacksColumnOf(old) {
		return // the statement is not the cause, so setPlacement reports the error
	}
	restore := setPlacementAction(old.Policy, old.Options)
	if otherGroupMember(b, t) != nil {
		restore = "ALTER PLACEMENT GROUP " + expr.QuoteIdent(t.Placement.Group.Name) + " " + restore
	} else {
		restore = alterStatement(b, t, restore)
	}
	why := rejected.Error()
	if e := pgerror.As(rejected); e != nil {
		why = e.Message
	}
	a.Plan.Notices = append(a.Plan.Notices, plan.Notice{Code: pgerror.SuccessfulCompletion,
		Message: fmt.Sprintf("placement of table %q falls back from %q to \"hash\"", t.Name, old.Policy),
		Detail:  fmt.Sprintf("The placement policy rejects the altered table: %s.", why),
		Hint:    fmt.Sprintf("To restore the placement, adapt the options and use %s.", restore)})
	a.changeSharedPolicy(func(p *catalog.Placement) { p.Policy, p.Options, p.IsPlugin = catalog.HashPolicy, nil, false })
}

// pluginColumns is an optional interface of bind.PlacementPolicies.
type pluginColumns interface {
	// PluginMayRead reports whether the plugin that places t may read one of its columns.
	PluginMayRead(ctx context.Context, t *catalog.Table, column int) bool
}

// reportPolicyColumns adds a notice for each dropped or renamed column that the placement policy has read. The policy has
// accepted the altered table, but may now choose other partitions.
func (a *Alterer) reportPolicyColumns(ctx context.Context) {
	t, old := a.Table, &a.Base.Placement
	if t.Placement.Policy != old.Policy || !maps.Equal(t.Placement.Options, old.Options) {
		return
	}
	plugins, _ := a.Binder.Config.PlacementPolicies.(pluginColumns)
	for i, c := range a.Base.Columns {
		if c.Dropped || c.Hidden || t.Columns[i].HasName(c.Name) {
			continue
		}
		if c.Name == old.PolicyColumn() || old.IsPlugin && plugins != nil && plugins.PluginMayRead(ctx, a.Base, i) {
			a.Plan.Notices = append(a.Plan.Notices, plan.Notice{Code: pgerror.SuccessfulCompletion,
				Message: fmt.Sprintf("placement policy %q can no longer read column %q of table %q", old.Policy, c.Name, t.Name),
				Detail:  "If the policy depends on the column, new rows may be placed in other partitions than before.",
				Hint:    "Check the options of the policy. EXPLAIN MOVE ... TO POLICY shows which rows it would now place elsewhere."})
		}
	}
}

// planForTransaction sets plan.AlterTable.InTransaction if the finished change makes the oracle create a directory entry for
// each row, which a transaction could not roll back.
func (a *Alterer) planForTransaction(ctx context.Context) error {
	old, p := &a.Base.Placement, &a.Table.Placement
	if a.Plan.NoOp || a.Plan.Spec.Rekeyed || !old.Static || p.Static && slices.Equal(old.Columns, p.Columns) {
		return nil
	}
	r, rewrite := *a, *a.Plan
	r.Table, r.Plan = CloneTable(a.Table), &rewrite
	rewrite.Spec.NotNull, rewrite.Spec.Empty, rewrite.Spec.Checks = nil, nil, nil
	rewrite.Notices = append(slices.Clip(rewrite.Notices), plan.Notice{Code: pgerror.SuccessfulCompletion,
		Message: fmt.Sprintf("table %q was rewritten, so its new placement also applies to the existing rows", a.Table.Name),
		Hint:    "To leave existing rows in place, change the placement in a statement of its own, outside a transaction."})
	r.ScheduleReinsert()
	a.Plan.InTransaction = &rewrite
	return r.Finish(ctx)
}
