package planner

import (
	"context"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/session/prepared"
	"github.com/ssmr/ssmr/planner/session/txnblock"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// Parse prepares a statement.
func (s *Session) Parse(ctx context.Context, name, query string, paramTypes []uint32) error {
	ctx, timer, end := s.beginStatement(ctx)
	defer end()
	err := s.parse(ctx, name, query, paramTypes)
	if err != nil {
		err = s.clientError(ctx, err)
		timer.Failed(query, err)
		s.abortOnError()
	} else {
		timer.LogStep("parse", query)
	}
	return err
}

func (s *Session) parse(ctx context.Context, name, query string, oids []uint32) error {
	if name == "" {
		s.statements.Drop("") // even if the new statement turns out to be invalid
	} else if s.statements.Get(name) != nil {
		return prepared.ErrExists(name)
	}
	types := make([]datum.Type, len(oids))
	for i, oid := range oids {
		if oid == 0 {
			continue
		}
		t, ok := datum.ByOID(oid)
		if !ok {
			return pgerror.New(pgerror.UndefinedObject, "type with OID %d does not exist", oid)
		}
		types[i] = t
	}
	if err := s.frame.PlanningMemory.Set(ctx, lexer.EstimateMemory(ctx, query)); err != nil {
		return err
	}
	texts, err := lexer.Split(ctx, query)
	if err != nil {
		return err
	}
	st := &prepared.Statement{Name: name, Declared: types}
	switch len(texts) {
	case 0:
		for i := range types {
			if types[i].OID == 0 {
				types[i] = datum.Text
			}
		}
		st.Description.Params = types
	case 1:
		st.Text, st.Offset = texts[0].SQL, texts[0].Offset
		if err := s.tx.RejectIfAborted(ctx, st); err != nil {
			return prepared.ShiftErrorPosition(err, st.Offset)
		}
		if err := s.planner.Analyze(ctx, st); err != nil {
			return prepared.ShiftErrorPosition(err, st.Offset)
		}
		if err := s.planner.DescribeCursorParameters(ctx, st); err != nil {
			return prepared.ShiftErrorPosition(err, st.Offset)
		}
	default:
		return pgerror.New(pgerror.SyntaxError, "cannot insert multiple commands into a prepared statement")
	}
	s.frame.PlanningMemory.Release() // prepared.Set.Store reserves the statement's memory from here on
	s.frame.PlanGrowthMemory.Release()
	return s.statements.Store(ctx, st, st.Text)
}

// Statement describes a prepared statement.
func (s *Session) Statement(name string) (*session.Statement, error) {
	st := s.statements.Get(name)
	if st == nil {
		return nil, s.clientError(context.Background(), prepared.ErrNotFound(name))
	}
	s.refreshColumns(st)
	if s.tx.Aborted() && st.Description.Columns != nil {
		return nil, txnblock.ErrAborted
	}
	if s.tx.State == txnblock.NoBlock { // parameters such as 'now' are parsed before the transaction begins
		s.settings.Derived.Format.Now = datum.Micros(s.backend.deps.Clock.Now())
	}
	return &st.Description, nil
}

// CloseStatement removes a prepared statement, if it exists.
func (s *Session) CloseStatement(name string) { s.statements.Drop(name) }
