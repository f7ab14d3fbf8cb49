package publication

import (
	"context"
	"crypto/sha256"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
)

// Emit implements pg_logical_emit_message. The position of a transactional message is not known
// before the commit, so the result is then an earlier position.
//
// The statement is bound as if it called a volatile routine. It therefore has a transaction, and is repeated by a replay.
func (s *Session) Emit(ctx context.Context, transactional bool, prefix, content string) (LSN, error) {
	slots, err := s.openSlots()
	if err != nil {
		return 0, err
	}
	if group := s.tenantGroup(); group != "" {
		if err := s.Executor.ChargeMessage(ctx, group, s.Settings.Derived.Execution, s.Tx.Txn); err != nil {
			return 0, err
		}
	}
	if transactional {
		t := s.Tx.Ensure()
		s.Frame.Effects.Notify(t.Events.Len(), len(s.Tx.Replay.Steps))
		return End(slots.Log.Clock().Now()), t.Emit(ctx, prefix, content)
	}
	if err := s.Tx.Replay.GuardSideEffect(); err != nil {
		return 0, err
	}
	opts := txn.Options{Isolation: txn.ReadCommitted, Database: s.Catalog.Database, Memory: s.Conn.Memory}
	digest := sessionenv.MessageDigest(sha256.Sum256(append(appendSized(nil, prefix), content...)))
	position, err := s.Frame.Effects.SendOnce(digest, func() (uint64, error) {
		at, err := s.Executor.Transactions().EmitAlone(ctx, opts, prefix, content)
		return uint64(End(at)), err
	})
	return LSN(position), err
}

// tenantSettings holds the inputs of bind.TenantGroup.
type tenantSettings struct {
	catalog *catalog.Snapshot
	scope   plan.TenantScope
	key     string
}

// tenantGroup returns the placement group to which the session is confined, or "" if there is none. It keeps the result, because
// the search visits every schema that is a tenant.
func (s *Session) tenantGroup() object.ID {
	now := tenantSettings{scope: s.Settings.Derived.Plan.Tenant}
	if !now.scope.Confined {
		return ""
	}
	now.catalog = s.Catalog.Current()
	now.key, _ = s.Settings.Value(plan.TenantSetting)
	if now != s.tenantFor {
		s.tenant = bind.TenantGroup(now.catalog, now.scope, now.key, s.Settings.Derived.Format)
		s.tenantFor = now
	}
	return s.tenant
}

// addMessage accepts a row of catalog.MessageTable. A transactional message is ordered with the other changes. A
// non-transactional one is sent before the transaction, but is held back until the next one arrives or the transaction ends.
func (s *sender) addMessage(ctx context.Context, c rowChange) error {
	if catalog.MessageDatabase(c.id) != catalog.DatabaseOrInitial(s.database) {
		return nil
	}
	m, err := catalog.DecodeMessage(c.new)
	switch {
	case err != nil:
		return err
	case m.Piece:
		return s.lists.addPiece(ctx, []byte(m.Content))
	case !s.messages:
		return nil
	case m.Transactional:
		return s.orderer.addAt(ctx, uint64(c.order), []byte(c.id), c)
	}
	if err := s.sendHeldMessage(ctx, false); err != nil {
		return err
	}
	s.held = &m
	return nil
}

// sendHeldMessage sends the non-transactional message that is held back, if there is one. If it is the last output for its
// timestamp, a client confirms the timestamp by confirming the message. Otherwise the message's position confirms nothing new.
func (s *sender) sendHeldMessage(ctx context.Context, isLast bool) error {
	m := s.held
	if m == nil {
		return nil
	}
	s.held = nil
	encode := func(b []byte) []byte { return appendMessage(b, End(s.timestamp), *m) }
	if isLast {
		return s.link.finish(ctx, s.timestamp, int64(len(m.Content)), encode)
	}
	return s.link.send(ctx, LSN(s.link.sent.Load()), int64(len(m.Content)), encode)
}
