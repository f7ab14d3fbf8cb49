package tables

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// setReplicaIdentity handles ALTER TABLE ... REPLICA IDENTITY.
func (a *Alterer) setReplicaIdentity(s *ast.SetReplicaIdentity) error {
	t, identity := a.Table, catalog.DefaultIdentity
	if s.Kind != "default" {
		identity = catalog.ReplicaIdentity(s.Kind)
	}
	at := slices.IndexFunc(t.Indexes, func(x catalog.Index) bool { return x.Name == s.Index.Name })
	switch {
	case identity != catalog.IndexIdentity:
	case !t.HasIndex(s.Index.Name):
		return pgerror.New(pgerror.UndefinedObject, "index %q for table %q does not exist", s.Index.Name, t.Name)
	case at < 0:
		identity = catalog.KeyIndexIdentity
	default:
		if err := checkIdentityIndex(t, &t.Indexes[at]); err != nil {
			return err
		}
	}
	a.Changed = a.Changed || t.ReplicaIdentity != identity || at >= 0 && !t.Indexes[at].ReplicaIdentity
	t.ReplicaIdentity = identity
	for i := range t.Indexes {
		t.Indexes[i].ReplicaIdentity = i == at
	}
	return nil
}

func checkIdentityIndex(t *catalog.Table, x *catalog.Index) error {
	switch {
	case !x.Unique:
		return pgerror.New(pgerror.WrongObjectType, "cannot use non-unique index %q as replica identity", x.Name)
	case x.Deferrable:
		return pgerror.New(pgerror.FeatureNotSupported, "cannot use non-immediate index %q as replica identity", x.Name)
	case x.Columns() == nil:
		return pgerror.New(pgerror.FeatureNotSupported, "cannot use expression index %q as replica identity", x.Name)
	case x.Where != nil:
		return pgerror.New(pgerror.FeatureNotSupported, "cannot use partial index %q as replica identity", x.Name)
	}
	for _, c := range x.Columns() {
		if !t.Columns[c].NotNull {
			return pgerror.New(pgerror.WrongObjectType, "index %q cannot be used as replica identity because column %q is nullable", x.Name, t.Columns[c].Name)
		}
	}
	return nil
}

// setUnlogged handles SET LOGGED and SET UNLOGGED. As in PostgreSQL 15, they do not change a partitioned table.
func (a *Alterer) setUnlogged(unlogged bool) error {
	t, snap := a.Table, a.Binder.Config.Catalog
	if snap.Temporary(t) {
		return pgerror.New(pgerror.InvalidTableDefinition, "cannot change logged status of table %q because it is temporary", t.Name)
	}
	if t.Unlogged == unlogged || t.Division != nil {
		return nil
	}
	isListed := func(d *catalog.Definition) bool {
		return slices.ContainsFunc(d.Publication.Tables, func(m catalog.PublishedTable) bool { return m.Table == t.OID })
	}
	if unlogged && slices.ContainsFunc(snap.Publications(), isListed) {
		return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "cannot change table %q to unlogged because it is part of a publication", t.Name).
			WithDetail("Unlogged relations cannot be replicated.")
	}
	t.Unlogged, a.Changed = unlogged, true
	return nil
}
