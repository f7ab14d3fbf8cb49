package tables

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// A table with the option placement.follow either follows its foreign key or awaits it (catalog.Placement.AwaitedKey).
// A table that awaits its key has no placement groups. It starts to follow in the statement that makes this possible.
// pg_dump relies on that, because it adds foreign keys last. So do some migrations; see dropped_key.go.

// followChange is the state of one ALTER TABLE with regard to placement.follow.
type followChange struct {
	declared    bool // the statement sets the option
	reset       bool // the statement resets the option
	resetRegion bool // the statement resets require_column
	mayStart    bool // a table that awaits its key may start to follow it
	// parent is the new descriptor of the parent table if the statement alters that table first. Otherwise it is nil.
	parent *catalog.Table
}

// followOption returns the value of placement.follow in a list of options.
func followOption(list []ast.Option) (key string, found bool, err error) {
	err = core.EachOption(list, func(o *core.OptionItem) error {
		if o.Name == catalog.FollowOption {
			key, found = o.Text, true
		}
		return nil
	})
	return key, found, err
}

// checkFollowingOptions rejects the options that a following table takes from its parent. The exception is "require", which
// also applies while a table awaits its key.
func checkFollowingOptions(t *catalog.Table, list []ast.Option) error {
	return core.EachOption(list, func(o *core.OptionItem) error {
		if o.Name == catalog.FollowOption || o.Name == "require" || o.Name == "oids" || isIgnoredStorageOption(o.Name) {
			return nil
		}
		if !mayBePlacementOption(o.Name) {
			return o.ErrUnknown().WithHint("A table with option %q accepts only that option and \"require\".", catalog.FollowOption)
		}
		return pgerror.New(pgerror.InvalidParameterValue, "option %q cannot be used together with option %q", o.Name, catalog.FollowOption).
			WithDetail("Table %q takes its placement from its parent table.", t.Name).
			WithHint("Set the option for the table that defines the placement groups, or use ALTER TABLE ... RESET ('%s') first.", catalog.FollowOption)
	})
}

// declareFollow validates the use of placement.follow as such. The key is checked later, by followedParent.
func declareFollow(b *core.Binder, key string) error {
	if key == "" || len(key) > maxName {
		return pgerror.New(pgerror.InvalidParameterValue, "invalid value for option %q: %s", catalog.FollowOption, key).
			WithHint("Specify the name of a foreign key constraint of the table.")
	}
	return nil
}

// resetFollow is the action of ALTER TABLE that makes a following table an ordinary table.
const resetFollow = "RESET ('" + catalog.FollowOption + "')"

// alterStatement returns an ALTER TABLE statement for a hint, which the session can run as it is.
func alterStatement(b *core.Binder, t *catalog.Table, action string) string {
	name := expr.QuoteIdent(t.Name)
	if b.Names.DisplayTableName(t) != t.Name {
		name = expr.QuoteIdent(b.Names.SchemaName(t.Schema)) + "." + name
	}
	return "ALTER TABLE " + name + " " + action
}

func errCannotFollow(t *catalog.Table, key string) *pgerror.Error {
	return pgerror.New(pgerror.InvalidTableDefinition, "table %q cannot follow foreign key %q", t.Name, key)
}

// followedParent returns the parent table of the foreign key that t has declared to follow, or the reason why t cannot
// follow it. If altered is not nil, it replaces the catalog's descriptor of the parent.
func followedParent(b *core.Binder, t, altered *catalog.Table, valid func(*catalog.ForeignKey) bool) (*catalog.Table, *pgerror.Error) {
	name, snap := t.FollowOptionValue(), b.Config.Catalog
	i := slices.IndexFunc(t.ForeignKeys, func(k catalog.ForeignKey) bool { return k.LastName() == name })
	if i < 0 {
		return nil, errNoFollowedKey(t, name)
	}
	k := &t.ForeignKeys[i]
	nullable := slices.IndexFunc(k.Columns, func(c int) bool { return !t.Columns[c].NotNull })
	parent := snap.TableByOID(k.Parent)
	if altered != nil {
		parent = altered
	}
	switch {
	case !valid(k) && !k.Dropped():
		return nil, errCannotFollow(t, name).WithDetail("The key is not valid, so a row might have no parent.").
			WithHint("Use %s.", alterStatement(b, t, "VALIDATE CONSTRAINT "+expr.QuoteIdent(name)))
	case parent == nil || followsTransitively(b, parent, t):
		return nil, errCannotFollow(t, name).WithDetail("The key leads back to table %q, so the followed keys would form a cycle.", t.Name).
			WithHint("Follow a key that leads to a table with option %q.", catalog.GroupOption)
	case parent.Division != nil:
		return nil, pgerror.NotSupported("following a foreign key that references a partitioned table").WithHint("Use option %q instead.", catalog.GroupOption)
	case parent.Placement.Group.Columns == 0:
		return nil, errCannotFollow(t, name).WithDetail("The referenced table %q has no placement groups.", parent.Name).
			WithHint("Set option %q or %q for table %q first.", catalog.GroupOption, catalog.FollowOption, parent.Name)
	case nullable >= 0 && parent.Rules.RegionKey != 0:
		return nil, errCannotFollow(t, name).
			WithDetail("Column %q is nullable, but each row takes its region from its parent.", t.Columns[k.Columns[nullable]].Name).
			WithHint("Declare the column NOT NULL, or follow another foreign key.")
	}
	if label := missingRequirement(t, parent); label != "" && altered == nil {
		return nil, errCannotFollow(t, name).WithDetail("The table requires %s, but a follower has the requirements of its parent, table %q.", label, parent.Name).
			WithHint("Set option \"require\" for the table that defines the placement groups, or reset it for table %q.", t.Name)
	}
	return parent, nil
}

// missingRequirement returns a label that t requires and parent does not, or "" if there is none.
func missingRequirement(t, parent *catalog.Table) string {
	for _, label := range slices.Sorted(maps.Keys(t.Rules.Require)) {
		if value := t.Rules.Require[label]; parent.Rules.Require[label] != value {
			return label + "=" + value
		}
	}
	return ""
}

func errNoFollowedKey(t *catalog.Table, name string) *pgerror.Error {
	err := pgerror.New(pgerror.UndefinedObject, "foreign key %q of table %q does not exist", name, t.Name)
	names := make([]string, len(t.ForeignKeys))
	for i := range names {
		names[i] = t.ForeignKeys[i].Name
	}
	if len(names) == 0 {
		return err.WithHint("Option %q needs a foreign key, and the table has none.", catalog.FollowOption)
	}
	return err.WithHint("The foreign keys of the table are: %s.", strings.Join(names, ", "))
}

// followsTransitively reports whether t is ancestor, or follows it through any number of levels.
func followsTransitively(b *core.Binder, t, ancestor *catalog.Table) bool {
	for t != nil && t.OID != ancestor.OID {
		k := t.FollowedKey()
		if k == nil {
			return false
		}
		t = b.Config.Catalog.TableByOID(k.Parent)
	}
	return t != nil
}

// mayAwait reports whether a table may declare to follow a key that it does not have. This is the case while a dump is
// being restored.
func mayAwait(b *core.Binder, reason *pgerror.Error) bool {
	return b.Config.ForwardReferences && reason.Code == pgerror.UndefinedObject
}

// requireFollowable requires the privilege to make a table follow parent. That table adds to the size of the placement
// groups and shows in which of them each parent row is. It therefore needs the same privilege as a table that shares
// them.
func requireFollowable(b *core.Binder, parent *catalog.Table) {
	if !b.Actor().Owns(b.Config.Catalog.Entry(parent.OID, catalog.TableClass)) {
		b.Privileges.RequireTable(parent.OID, privilege.Move)
	}
}

// startFollowing turns a table without placement groups that awaits its key into one that follows parent.
func (d *Builder) startFollowing(parent *catalog.Table) error {
	t := d.Table
	columns := make([]int, parent.Placement.Group.Columns)
	for i := range columns {
		columns[i] = slices.IndexFunc(t.Columns, func(c catalog.Column) bool { return c.GroupCopy && c.Dropped })
		if columns[i] < 0 {
			columns[i], t.Columns = len(t.Columns), append(t.Columns, catalog.Column{})
		}
		t.Columns[columns[i]] = catalog.Column{Name: "_group_" + strconv.Itoa(i+1), Hidden: true, GroupCopy: true}
	}
	if err := d.prefixKey(columns); err != nil {
		return err
	}
	if i := slices.IndexFunc(t.Indexes, func(x catalog.Index) bool { return x.Primary }); i > 0 { // errors name the primary key first
		primary := t.Indexes[i]
		t.Indexes = slices.Insert(slices.Delete(t.Indexes, i, i+1), 0, primary)
	}
	inheritPlacement(t, parent)
	if t.FollowedKey().OID != 0 {
		t.ResolveFollowedKey()
	}
	return nil
}

// inheritPlacement gives a following table the placement, the rules and the types of the group columns of its parent.
func inheritPlacement(t, parent *catalog.Table) {
	p := parent.Placement
	p.Follow, p.AwaitedKey = t.Placement.Follow, t.Placement.AwaitedKey
	t.Placement, t.Rules = p, parent.Rules
	for i := range p.Group.Columns {
		t.Columns[t.PrimaryKey[i]].Type = parent.Columns[parent.PrimaryKey[i]].Type
	}
}

// followAtCreation applies placement.follow to a new table, whose constraints and default placement are complete.
func (d *Builder) followAtCreation(options []ast.Option) error {
	t, b := d.Table, d.Binder
	key, found, err := followOption(options)
	if err != nil || !found {
		return err
	}
	if err := declareFollow(b, key); err != nil {
		return err
	}
	t.Placement.AwaitedKey = key
	parent, reason := followedParent(b, t, nil, (*catalog.ForeignKey).Valid)
	switch {
	case reason == nil && t.Division != nil:
		return nil
	case reason == nil:
		requireFollowable(b, parent)
		return d.startFollowing(parent)
	case mayAwait(b, reason):
		return nil
	}
	return reason
}

// setFollowOption handles placement.follow in SET (...) or RESET (...), before the other options.
func (a *Alterer) setFollowOption(x *ast.SetOptions) error {
	t := a.Table
	key, found, err := followOption(x.Options)
	switch {
	case err != nil:
		return err
	case !found && t.FollowOptionValue() == "", found && x.Reset && t.FollowOptionValue() == "":
		return nil
	case found && x.Reset:
		a.stopFollowing()
		t.Placement.AwaitedKey, t.Placement.AwaitedColumns = "", nil
		a.follow.declared, a.follow.reset = false, true
		t.Spread = catalog.AutoSpread{}
		return nil
	case found:
		if err := declareFollow(a.Binder, key); err != nil {
			return err
		}
	}
	if err := checkFollowingOptions(t, x.Options); err != nil || !found {
		return err
	}
	if t.Follows() && key == t.FollowOptionValue() {
		if t.FollowsDroppedKey() {
			a.stopFollowing()
		}
		return nil
	}
	if c := a.regionColumn(); c >= 0 && !t.Follows() {
		return errCannotFollow(t, key).WithDetail("Column %q names the region of each row, but a follower has the region of its parent.", t.Columns[c].Name).
			WithHint("Use ALTER TABLE ... RESET (require_column) first.")
	}
	a.stopFollowing()
	a.useDefaultPlacement(key)
	a.follow.declared, t.Spread = true, catalog.AutoSpread{}
	return nil
}

// stopFollowing makes a following table await its key. It does nothing to other tables.
func (a *Alterer) stopFollowing() {
	t := a.Table
	if !t.Follows() {
		return
	}
	key := t.FollowOptionValue()
	if key == "" { // the statement has dropped the key
		key = a.Base.FollowOptionValue()
	}
	t.ForeignKeys = t.DeclaredForeignKeys()
	keyIsGone := t.FollowedKey() == nil
	for _, i := range t.PrimaryKey[:t.Placement.Group.Columns] {
		t.Columns[i] = catalog.Column{Name: catalog.DroppedColumnName(i), Type: t.Columns[i].Type, Dropped: true, Hidden: true, GroupCopy: true}
	}
	a.useDefaultPlacement(key)
	if old := a.Base.FollowedKey(); keyIsGone && old != nil {
		t.Placement.AwaitedColumns = old.Columns
	}
}

// useDefaultPlacement removes the table's placement groups, its policy and all rules except "require".
func (a *Alterer) useDefaultPlacement(awaitedKey string) {
	t := a.Table
	if t.Placement.Group.Columns > 0 {
		a.ScheduleReinsert()
		a.ungroup()
	}
	t.Placement, t.Rules = catalog.Placement{Policy: "hash", AwaitedKey: awaitedKey}, catalog.PlacementRules{Require: t.Rules.Require}
	noColumn := -1
	a.newRegionColumn, a.Changed, a.recheckPlacement = &noColumn, true, true
}

// keyWillBeValid reports whether a foreign key is valid once the statement has succeeded.
func (a *Alterer) keyWillBeValid(k *catalog.ForeignKey) bool {
	return k.Valid() || k.OID == 0 && k.Building || slices.Contains(a.Plan.Validate, k.OID)
}

// finishFollow decides whether the altered table is a following table, after all of the statement's actions.
func (a *Alterer) finishFollow() error {
	t := a.Table
	if t.Follows() {
		a.replaceDroppedKey()
		if k := t.FollowedKey(); k != nil && !slices.Contains(a.Plan.Recheck, k.OID) {
			return a.checkStillFollows()
		}
		a.stopFollowing() // the key is gone, or its values change
	}
	a.awaitReplacement()
	if t.Placement.AwaitedKey == "" || !a.follow.mayStart && !a.Base.Follows() {
		return nil
	}
	parent, reason := followedParent(a.Binder, t, a.follow.parent, a.keyWillBeValid)
	switch {
	case reason == nil && t.Division != nil:
	case reason == nil:
		return a.rewriteAsFollowing(parent)
	case a.follow.declared && !mayAwait(a.Binder, reason):
		return reason
	case a.Base.Follows() && a.Base.Rules.RegionKey != 0:
		return pgerror.New(pgerror.DependentObjectsStillExist, "table %q would no longer follow foreign key %q", t.Name, t.Placement.AwaitedKey).
			WithDetail("The table takes the region of each row from its parent.").
			WithHint("Use %s first. Its rows are then stored in any region.", alterStatement(a.Binder, t, resetFollowAndRegion))
	case a.Base.Follows() && a.follow.parent != nil && a.follow.parent.Rules.RegionKey != 0 && reason.Code != pgerror.UndefinedObject:
		return reason // the table would escape its parent's new region requirement
	case a.Base.Follows():
		if err := a.checkKeepsSharedRegion(); err != nil {
			return err
		}
		a.Plan.Notices = append(a.Plan.Notices, plan.Notice{Code: pgerror.SuccessfulCompletion, Detail: reason.Detail,
			Message: fmt.Sprintf("table %q no longer follows foreign key %q", t.Name, t.Placement.AwaitedKey),
			Hint:    fmt.Sprintf("It will follow a key of that name, or on the same columns, as soon as it can. To prevent that, use RESET ('%s').", catalog.FollowOption)})
	case reason.Code != pgerror.UndefinedObject && !a.Binder.Config.ForwardReferences:
		a.Plan.Notices = append(a.Plan.Notices, plan.Notice{Code: pgerror.SuccessfulCompletion, Message: reason.Message + " yet", Detail: reason.Detail, Hint: reason.Hint})
	}
	return nil
}

// awaitReplacement makes a table that lacks its awaited key await another key on the same columns. ORMs often give a key a new
// name when they add it again.
func (a *Alterer) awaitReplacement() {
	t, p := a.Table, &a.Table.Placement
	if p.AwaitedKey == "" || slices.ContainsFunc(t.ForeignKeys, func(k catalog.ForeignKey) bool { return k.Name == p.AwaitedKey }) {
		return
	}
	if i := slices.IndexFunc(t.ForeignKeys, func(k catalog.ForeignKey) bool { return slices.Equal(k.Columns, p.AwaitedColumns) }); i >= 0 {
		p.AwaitedKey, a.Changed = t.ForeignKeys[i].Name, true
	}
}

// checkStillFollows rejects changes of a following table's key or requirements that would have prevented it from following.
func (a *Alterer) checkStillFollows() error {
	t := a.Table
	parent, reason := followedParent(a.Binder, t, a.follow.parent, a.keyWillBeValid)
	if reason == nil && !maps.Equal(t.Rules.Require, parent.Rules.Require) {
		reason = errCannotFollow(t, t.FollowOptionValue()).WithDetail("A follower has the requirements of its parent, table %q.", parent.Name)
	}
	switch {
	case reason != nil && t.Rules.RegionKey != 0:
		return reason.WithHint("Use %s first. Its rows are then stored in any region.", alterStatement(a.Binder, t, resetFollowAndRegion))
	case reason != nil:
		return reason.WithHint("Use %s first.", alterStatement(a.Binder, t, resetFollow))
	}
	return nil
}

// rewriteAsFollowing makes a table that awaits its key follow it.
func (a *Alterer) rewriteAsFollowing(parent *catalog.Table) error {
	if a.follow.parent == nil {
		requireFollowable(a.Binder, parent)
		cmp.Or(a.named, a).mutableTable(parent) // a statement that does not know the following table must no longer change the parent's rows
	}
	if err := a.CompleteStorageKey(); err != nil {
		return err
	}
	a.ScheduleReinsert()
	if err := a.startFollowing(parent); err != nil {
		return err
	}
	k := a.Table.FollowedKey() // the rewrite looks up the parent of each row, so the key needs no other validation
	a.Plan.ValidatesFollowedKey = k.OID == 0 || !k.Valid() || slices.Contains(a.Plan.Recheck, k.OID)
	k.Building, k.NotValid = false, false
	validated := func(id object.OID) bool { return id == k.OID }
	a.Plan.Validate, a.Plan.Recheck = slices.DeleteFunc(a.Plan.Validate, validated), slices.DeleteFunc(a.Plan.Recheck, validated)
	return nil
}
