package compose

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
)

// Session runs the statements of one schema on one connection. It is not safe for concurrent use.
type Session struct {
	conn    *pgconn.PgConn
	schema  *Schema
	initial []string // the contents of the writable tables
}

// Open prepares a superuser's connection for the statements of a schema that exists. It changes the connection's role
// and search path, and leaves the caller's other settings alone. Open a schema only once on each connection.
func Open(ctx context.Context, conn *pgconn.PgConn, schema *Schema) (*Session, error) {
	s := &Session{conn: conn, schema: schema, initial: schema.initialContents()}
	if err := execute(ctx, conn, schema.sessionSettings()...); err != nil {
		return nil, err
	}
	if _, err := conn.Prepare(ctx, s.contentsName(), contentsQuery(), nil); err != nil {
		return nil, fmt.Errorf("preparing to read the tables: %w", err)
	}
	return s, nil
}

func (s *Session) contentsName() string { return s.schema.name + "_contents" }

// Run runs a statement of the session's schema, and then undoes its writes. The statement's errors are part of the
// outcome. Run itself fails if the connection is lost or a supporting statement fails; do not use the session afterwards.
func (s *Session) Run(ctx context.Context, st *Statement) (Outcome, error) {
	if rejection, err := s.define(ctx, st); err != nil || rejection.Code != "" {
		return Outcome{rejection}, err
	}
	var outcome Outcome
	for _, e := range st.executions {
		result, err := s.runOnce(ctx, st, e)
		if err != nil {
			return nil, err
		}
		outcome = append(outcome, result)
	}
	if st.Carrier == Prepared {
		return outcome, s.conn.Deallocate(ctx, preparedName)
	}
	return outcome, nil
}

// define prepares the statement or creates its function or view, if the carrier needs that.
func (s *Session) define(ctx context.Context, st *Statement) (Result, error) {
	var err error
	switch {
	case st.Carrier == Prepared:
		_, err = s.conn.Prepare(ctx, preparedName, st.SQL(), []uint32{pgtype.Int4OID, pgtype.TextOID})
	case st.Carrier.isFunction(), st.Carrier == View:
		if err := execute(ctx, s.conn, asOwner); err != nil {
			return Result{}, err
		}
		err = execute(ctx, s.conn, st.definition())
	}
	return s.failure(err)
}

// failure turns the error of a statement into a result. It returns the error itself if the session has ended.
func (s *Session) failure(err error) (Result, error) {
	if pgErr, isSQL := errors.AsType[*pgconn.PgError](err); isSQL && !s.conn.IsClosed() {
		return Result{Code: pgErr.Code, Message: pgErr.Message}, nil
	}
	return Result{}, err
}

func (s *Session) runOnce(ctx context.Context, st *Statement, e execution) (Result, error) {
	if err := execute(ctx, s.conn, st.opening(e)...); err != nil {
		return Result{}, err
	}
	result, err := s.carry(ctx, st, e)
	if err != nil {
		if result, err = s.failure(err); err != nil {
			return Result{}, err
		}
	}
	return s.finish(ctx, st, result)
}

// carry sends the commands of an execution, and returns their rows and the last tag.
func (s *Session) carry(ctx context.Context, st *Statement, e execution) (Result, error) {
	var replies []*pgconn.Result
	if st.Carrier == Prepared {
		reply := s.conn.ExecPrepared(ctx, preparedName, [][]byte{[]byte(strconv.Itoa(e.number)), []byte(e.text)}, nil, nil).Read()
		if reply.Err != nil {
			return Result{}, reply.Err
		}
		replies = append(replies, reply)
	} else {
		for _, command := range st.commands(e) {
			more, err := s.conn.Exec(ctx, command).ReadAll()
			if err != nil {
				return Result{}, err
			}
			replies = append(replies, more...)
		}
	}
	var result Result
	for _, reply := range replies {
		result.Tag = reply.CommandTag.String()
		for _, values := range reply.Rows {
			result.Rows = append(result.Rows, strings.Join(texts(values), "|"))
		}
	}
	if st.Carrier == Explain || st.Carrier == ExplainAnalyze {
		result.Rows = nil
	}
	if !st.tree.sorted() {
		slices.Sort(result.Rows)
	}
	return result, nil
}

// finish ends the transaction of an execution, adds its changes to the result, and undoes them.
func (s *Session) finish(ctx context.Context, st *Statement, result Result) (Result, error) {
	var err error
	send := func(statement string) {
		if err == nil {
			err = execute(ctx, s.conn, statement)
		}
	}
	read := func(changes *[]string) {
		if err == nil && st.writes {
			*changes, err = s.changes(ctx)
		}
	}
	switch st.Transaction {
	case Autocommit, Committed:
		if st.Transaction == Committed {
			send("COMMIT")
		}
		read(&result.Changes)
		if err == nil {
			err = s.restore(ctx, result.Changes)
		}
	case RolledBack, Savepoint:
		if result.Code == "" {
			read(&result.Changes)
		}
		if st.Transaction == Savepoint {
			send(rollbackToSavepoint)
			read(&result.AfterRollback)
		}
		send("ROLLBACK")
	}
	return result, err
}

func texts(values [][]byte) []string {
	result := make([]string, len(values))
	for i, value := range values {
		result[i] = string(value)
		if value == nil {
			result[i] = null
		}
	}
	return result
}
