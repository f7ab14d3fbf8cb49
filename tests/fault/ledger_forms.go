package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// ledgerForm is a way to send a transaction and to end it.
type ledgerForm struct {
	name string
	run  func(*ledgerSession) error
}

// ledgerForms lists all forms. The first one is always enabled.
var ledgerForms = []ledgerForm{
	{"block", (*ledgerSession).asBlock},
	{"chain", (*ledgerSession).asChainedBlock},
	{"timeout", (*ledgerSession).withTimeout},
	{"query-string", (*ledgerSession).asQueryString},
	{"pipeline", (*ledgerSession).asPipeline},
	{"procedure", (*ledgerSession).asProcedure},
	{"statement", (*ledgerSession).asStatement},
	{"delegation", (*ledgerSession).withDelegation},
}

// drawActions returns one to four actions. They are usually in a fixed order, because each deadlock stalls its clients.
func (s *ledgerSession) drawActions(interactive bool) (actions []ledgerAction) {
	var weighted, chosen []int
	for i, a := range s.ledger.actions {
		if interactive || a.interact == nil {
			weighted = append(weighted, slices.Repeat([]int{i}, a.weight)...)
		}
	}
	for range 1 + s.rnd.IntN(4) {
		chosen = append(chosen, pick(s.rnd, weighted...))
	}
	if s.rnd.IntN(8) > 0 {
		slices.Sort(chosen)
		chosen = slices.Compact(chosen)
	}
	for _, i := range chosen {
		actions = append(actions, s.ledger.actions[i])
	}
	return actions
}

func (s *ledgerSession) insertReceipt() ledgerStatement {
	source := "VALUES ($1)"
	if s.ledger.messages {
		source = "SELECT $1::bigint WHERE pg_logical_emit_message(true, 'receipt', $1::bigint::text) IS NOT NULL"
	}
	return statement("INSERT INTO ledger_receipt (id) "+source, s.receipt).adding(receiptKind, s.receipt, 1)
}

// outboxStatements have no net effect. A subscriber must still get outboxChanges.
var outboxStatements = []string{
	"INSERT INTO ledger_receipt (id) VALUES (-1 - $1::bigint)",
	"UPDATE ledger_receipt SET id = $1 WHERE id = -1 - $1::bigint",
	"DELETE FROM ledger_receipt WHERE id = $1",
}

// outboxChanges has the types of the messages for a receipt, from outboxStatements and insertReceipt.
const outboxChanges = "IUDI"

// writeReceipt inserts the receipt in an open transaction block.
func (s *ledgerSession) writeReceipt() error {
	if s.ledger.outbox {
		if s.ledger.published.Load() { // the stream has only the net effect of writes that precede the publication
			s.ledger.usedOutbox.Store(s.receipt, true)
		}
		for _, sql := range outboxStatements {
			if err := s.exec(statement(sql, s.receipt)); err != nil {
				return err
			}
		}
	}
	return s.exec(s.insertReceipt())
}

// runActions runs random actions and inserts the receipt, in an open transaction block.
func (s *ledgerSession) runActions() error {
	actions := s.drawActions(true)
	receiptAfter := s.rnd.IntN(len(actions))
	for i, a := range actions {
		run := s.runAction
		if s.ledger.savepoints && s.rnd.IntN(3) == 0 {
			run = s.runInSavepoint
		}
		err := run(a)
		if err == nil && i == receiptAfter {
			err = s.writeReceipt()
		}
		if err != nil {
			return err
		}
	}
	if s.rnd.IntN(20) == 0 {
		return abandonedError("rollback")
	}
	return nil
}

func (s *ledgerSession) runAction(a ledgerAction) error {
	if a.interact != nil {
		return a.interact(s)
	}
	return s.exec(a.statements(s)...)
}

// runInSavepoint undoes the action if it fails, and sometimes if it succeeds. The transaction continues even after a
// serialization failure, so the server must either keep its earlier statements or reject its commit.
func (s *ledgerSession) runInSavepoint(a ledgerAction) error {
	if err := s.exec(statement("SAVEPOINT action")); err != nil {
		return err
	}
	kept := len(s.statements)
	err := s.runAction(a)
	switch {
	case err == nil && s.rnd.IntN(2) == 0:
		return s.exec(statement("RELEASE action"))
	case s.conn.IsClosed() || !isPlausible(err) || violationOf(err, true) != "":
		return err
	case err != nil:
		s.note("failed: %s", describeError(err))
	}
	s.statements = s.statements[:kept]
	return s.exec(statement("ROLLBACK TO action"))
}

// block runs f in a transaction block with a random isolation level.
func (s *ledgerSession) block(commit string, f func() error) error {
	begin := pick(s.rnd, s.ledger.begins...)
	s.note("%s", begin)
	return s.transactionEndedBy(s.ctx, begin, f, func() (pgconn.CommandTag, error) {
		if s.simple {
			return s.conn.Exec(s.ctx, commit)
		}
		return s.conn.PgConn().ExecParams(s.ctx, commit, nil, nil, nil, nil).Close()
	})
}

func (s *ledgerSession) asBlock() error { return s.block("COMMIT", s.runActions) }

// asChainedBlock also writes in the chained transaction, and rolls that back.
func (s *ledgerSession) asChainedBlock() error {
	err := s.block("COMMIT AND CHAIN", s.runActions)
	if err == nil {
		_, _ = s.conn.Exec(s.ctx, s.deposit(s.rnd.Int64N(ledgerAccounts), s.amount()).String())
		s.cleanUp("ROLLBACK")
	}
	return err
}

// withTimeout has the server cancel a statement or the commit at a random instant.
func (s *ledgerSession) withTimeout() error {
	if err := s.exec(statement(fmt.Sprint("SET statement_timeout = ", 1+s.rnd.IntN(pick(s.rnd, 10, 50, 300))))); err != nil {
		return rolledBackError{err}
	}
	defer s.cleanUp("ROLLBACK; RESET statement_timeout")
	return pick(s.rnd, s.asBlock, s.asQueryString, s.asStatement)()
}

// withDelegation delegates statements even if their rows are in several partitions, or on the session's node.
func (s *ledgerSession) withDelegation() error {
	if err := s.exec(statement("SET ssmr.delegation = always")); err != nil {
		return rolledBackError{err}
	}
	defer s.cleanUp("ROLLBACK; RESET ssmr.delegation")
	return pick(s.rnd, s.asBlock, s.asStatement, s.withTimeout)()
}

// cleanUp restores the state of the session, or else closes it.
func (s *ledgerSession) cleanUp(sql string) {
	if _, err := s.conn.Exec(s.ctx, sql); err != nil {
		_ = s.conn.Close(s.ctx)
	}
}

// script records and returns the statements of a transaction that is sent at once.
func (s *ledgerSession) script() (script []ledgerStatement) {
	for _, a := range s.drawActions(false) {
		script = append(script, a.statements(s)...)
	}
	script = slices.Insert(script, s.rnd.IntN(len(script)+1), s.insertReceipt())
	s.record(script...)
	return script
}

func scriptText(script []ledgerStatement) string {
	var text strings.Builder
	for _, st := range script {
		fmt.Fprintf(&text, "%s; ", st)
	}
	return text.String()
}

// asQueryString sends an implicit transaction block.
func (s *ledgerSession) asQueryString() error {
	_, err := s.conn.Exec(s.ctx, scriptText(s.script()))
	return err
}

// asPipeline uses the extended protocol, and commits with Sync.
func (s *ledgerSession) asPipeline() error {
	var batch pgx.Batch
	for _, st := range s.script() {
		batch.Queue(st.sql, st.args...)
	}
	return s.conn.SendBatch(s.ctx, &batch).Close()
}

// asProcedure commits in PL/pgSQL, between writes that it rolls back.
func (s *ledgerSession) asProcedure() error {
	undone := scriptText(s.upsert())
	body := pick(s.rnd, "", undone+"ROLLBACK; ", "BEGIN "+undone+"RAISE 'undo'; EXCEPTION WHEN raise_exception THEN END; ") + scriptText(s.script()) + "COMMIT; "
	continues := s.rnd.IntN(3) == 0
	sql := "DO $$ BEGIN " + body + when(continues, undone+"ROLLBACK; ") + "END $$"
	s.note("sent as %s", sql)
	_, err := s.conn.Exec(s.ctx, sql)
	if err != nil && isPlausible(err) && (continues || codeOf(err) == "57P01") {
		return ambiguousError("the procedure failed, possibly after its commit: " + describeError(err))
	}
	return err
}

// asStatement sends a single statement outside a transaction block.
func (s *ledgerSession) asStatement() error {
	receipt := s.insertReceipt()
	if s.rnd.IntN(4) == 0 {
		return s.exec(receipt)
	}
	write := pick(s.rnd, s.transfer, s.updateRange, s.upsert, s.changeDocument)()[0]
	write.sql = fmt.Sprintf("WITH receipt AS (%s) %s", receipt, write.sql)
	write.effects = append(write.effects, receipt.effects...)
	return s.exec(write)
}

// record adds statements to the transaction before they are sent.
func (s *ledgerSession) record(statements ...ledgerStatement) {
	for _, st := range statements {
		s.note("%s", st)
	}
	s.statements = append(s.statements, statements...)
}

// observed adds an effect that the result of the last statement has shown.
func (s *ledgerSession) observed(kind string, id, amount int64) {
	last := &s.statements[len(s.statements)-1]
	*last = last.adding(kind, id, amount)
}

// exec runs statements until one fails. Each UPDATE or MERGE with effects must change one row per effect.
func (s *ledgerSession) exec(statements ...ledgerStatement) error {
	for _, st := range statements {
		rows := s.send(st)
		if rows.Close(); rows.Err() != nil {
			return rows.Err()
		}
		updates := strings.HasPrefix(st.sql, "UPDATE") || strings.HasPrefix(st.sql, "MERGE")
		if tag := rows.CommandTag(); updates && st.effects != nil && tag.RowsAffected() != int64(len(st.effects)) {
			return wrongResultError(fmt.Sprintf("a statement returned the tag %s, want %d rows", tag, len(st.effects)))
		}
	}
	return nil
}

// send records a statement and sends it. The rows report any error.
func (s *ledgerSession) send(st ledgerStatement) pgx.Rows {
	s.record(st)
	sql, args := st.sql, st.args
	if s.simple {
		sql, args = st.String(), []any{pgx.QueryExecModeSimpleProtocol}
	}
	rows, _ := s.conn.Query(s.ctx, sql, args...)
	return rows
}

// query runs a statement that returns pairs of integers.
func (s *ledgerSession) query(st ledgerStatement) ([][2]int64, error) {
	return pgx.CollectRows(s.send(st), func(row pgx.CollectableRow) (pair [2]int64, err error) {
		err = row.Scan(&pair[0], &pair[1])
		return pair, err
	})
}

// queryOne runs a statement that must return exactly one integer.
func (s *ledgerSession) queryOne(st ledgerStatement) (int64, error) {
	values, err := pgx.CollectRows(s.send(st), pgx.RowTo[int64])
	if err != nil {
		return 0, err
	}
	if s.note("returned %v", values); len(values) != 1 {
		return 0, wrongResultError(fmt.Sprintf("a query returned %d rows, want 1", len(values)))
	}
	return values[0], nil
}
