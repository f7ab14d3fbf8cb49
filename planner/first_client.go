package planner

import (
	"cmp"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define/roles"
)

// awaitsFirstClient reports whether a cluster is still unused. The first login gives the bootstrap role a new version. Releases
// before 0.3.0 did not, so roles and tables count too.
func awaitsFirstClient(snap *catalog.Snapshot) bool {
	return snap.RoleByID(catalog.BootstrapRole).Version == 0 && snap.Tables.Len() == 0 &&
		!slices.ContainsFunc(snap.Roles, func(r catalog.Role) bool { return !r.Predefined() })
}

// adoptFirstClient makes the first client of a development server a superuser, as initdb does with the user who runs it. If
// the client asks for the database of its own name, as psql does by default, that database is created too.
func (s *Session) adoptFirstClient(ctx context.Context) error {
	b, user := s.backend, s.conn.User
	known := b.deps.Catalog
	onlyWatches := s.conn.Untracked || s.conn.Options["application_name"] == "pg_isready"
	if !b.cfg.AdoptsFirstClient || onlyWatches || !awaitsFirstClient(known.Catalog()) {
		return nil
	}
	isNew := known.Catalog().Role(user) == nil
	if isNew && roles.CheckRoleName(user) != nil {
		return nil
	}
	if !isNew { // an operator must be able to log in while the oracle is unavailable
		lookup, cancel := b.lookupContext(ctx)
		defer cancel()
		if snap := known.Catalog(); awaitsFirstClient(snap) {
			_ = b.recordFirstClient(lookup, snap)
		}
		return nil
	}
	if err := known.Refresh(ctx); err != nil {
		return err
	}
	snap := known.Catalog()
	if !awaitsFirstClient(snap) {
		return nil
	}
	// The database comes first. A concurrent login that finds the role then finds the database too, and a login that
	// fails here leaves the cluster to the next client.
	open := s.findDatabase
	if s.conn.Database == user && user != b.cfg.Database && user != catalog.EmptyDatabase {
		open = s.makeDatabase
	}
	if err := open(ctx, s.conn.Database); err != nil {
		return err
	}
	err := b.recordFirstClient(ctx, snap, catalog.Role{Name: user, Superuser: true, CreateRole: true, CreateDB: true, Login: true, ConnectionLimit: -1})
	if err == nil {
		cmp.Or(b.cfg.Audit, b.cfg.Logger).Info("created a superuser for the first client", "role", user)
	} else if known.Refresh(ctx) == nil && !awaitsFirstClient(known.Catalog()) {
		return nil // another login came first
	}
	return err
}

// recordFirstClient creates roles and renews the bootstrap role's version, in one change. The oracle rejects the change if the
// version in snap is stale, so only one of several concurrent clients succeeds.
func (b *Backend) recordFirstClient(ctx context.Context, snap *catalog.Snapshot, roles ...catalog.Role) error {
	change := catalog.RoleChange{Set: append(roles, *snap.RoleByID(catalog.BootstrapRole))}
	return b.withInternalSession(0, 0, func(s *Session) error {
		return s.executeUnchecked(ctx, &plan.Plan{Tag: "CREATE ROLE", Root: &plan.ChangeRoles{Change: change}})
	})
}
