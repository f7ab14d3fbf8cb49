package planner

import (
	"cmp"
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/planner/execute/delegation"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
	"github.com/ssmr/ssmr/planner/session/settings"
)

// describeForDelegate implements stmt.Settings.Describe.
func (s *Session) describeForDelegate(out *delegation.Statement) (key uint64, ok bool) {
	if s.frame.Outer != nil || s.identity.Security.Active() { // the statements of routines have variables
		return 0, false
	}
	snap := s.catalog.Current()
	if st := s.frame.Starting; st != nil {
		if st.Deferred || st.Cursor || st.Scope != nil || st.Snap != snap || len(st.Text) > delegation.MaxStatementBytes {
			return 0, false
		}
		if out.Text, out.Types = st.Text, st.Declared; st.Literals != nil {
			out.Types, out.Params = nil, nil
		}
		key = uint64(st.Normalized(cmp.Or(s.frame.Ctx, context.Background())).ID) + uint64(s.catalog.Database)
	}
	f := &s.functions
	out.Session, out.CatalogVersion, out.PID = s.encodeForDelegate(snap), snap.Version, f.PID
	out.TransactionTime, out.StatementTime, out.LastUUIDTime = f.TransactionTime, f.StatementTime, f.LastUUIDTime
	return key, out.Session != ""
}

// encodeForDelegate returns the encoded delegation.Session, or "" if a proxy cannot stand in for the session.
func (s *Session) encodeForDelegate(snap *catalog.Snapshot) string {
	cached, hasTempSchema := &s.settings.Derived.Encoded, snap.Schema(s.names.TempSchema) != nil
	if s.settings.Values.Reserved() > delegation.MaxSessionBytes {
		return ""
	}
	if cached.Text != "" && cached.HasTempSchema == hasTempSchema {
		return cached.Text
	}
	ident := &s.identity
	d := delegation.Session{
		Database: s.conn.Database, DatabaseOID: s.catalog.Database,
		Login:   delegation.Role{ID: ident.Login, Name: s.conn.User},
		User:    delegation.Role{ID: ident.Owner.ID, Name: ident.Owner.Name},
		Current: delegation.Role{ID: ident.Acting.ID, Name: ident.Acting.Name},
	}
	if hasTempSchema {
		d.TempSchema = s.names.TempSchema
	}
	for _, key := range s.settings.Values.ExplicitKeys() {
		value, _ := s.settings.Values.Explicit(key)
		if key == settings.ReplicationRole && value == "replica" { // its effect depends on the privileges at the time of SET
			return ""
		}
		d.Settings = append(d.Settings, delegation.Setting{Key: key, Value: value})
	}
	*cached = sessionenv.EncodedSession{Text: string(delegation.AppendSession(nil, &d)), HasTempSchema: hasTempSchema}
	return cached.Text
}

// offerRoutines tells the executor whether a delegate could run the routines of the client's statement.
func (r *statementRun) offerRoutines(p *plan.Plan, settings *statementSettings) {
	s := r.s
	if !p.Routines.Any() || s.frame.Outer != nil || settings.current.Delegation == delegation.Off {
		return
	}
	hasSnapshot := s.tx.Isolation() == txn.RepeatableRead || s.tx.Modes.ReadOnly
	if hasSnapshot || s.routines.ConfinesCode() || s.portals.HasOthers() || s.catalog.Current().Schema(s.names.TempSchema) != nil {
		return
	}
	// Other sessions may wait for advisory locks, so the deadlock detector must know the routines as the session's transaction. A
	// restart could not undo the release of such a lock either.
	free := !s.advisory.HoldsAny()
	own := settings.edit()
	own.Isolation = s.tx.Isolation()
	own.Calls = delegation.Calls{Portable: true, Alone: r.ownsTxn && free, MayRedirect: r.redirect == nil && free, Redirect: r.redirect}
}
