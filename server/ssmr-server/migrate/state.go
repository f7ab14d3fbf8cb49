package migrate

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pglogrepl"
)

// phase is a stage of a migration. The package comment describes them.
type phase string

const (
	notStarted phase = ""
	creating   phase = "creating"
	copying    phase = "copying"
	building   phase = "building"
	following  phase = "following"
	moved      phase = "moved"
	returned   phase = "returned"
)

// stateVersion is the version of the tables in stateSchema.
const stateVersion = 1

const stateSchema = `CREATE SCHEMA ssmr_migration;
CREATE TABLE ssmr_migration.state (
	version int PRIMARY KEY, source text NOT NULL, slot text NOT NULL, skip text[],
	phase text NOT NULL, step int NOT NULL DEFAULT 0, lsn bigint NOT NULL DEFAULT 0,
	reopen_source text NOT NULL DEFAULT '', reopen_target text NOT NULL DEFAULT '', fail_back boolean NOT NULL DEFAULT false);
CREATE TABLE ssmr_migration.objects (n int PRIMARY KEY, name text NOT NULL, phase text NOT NULL, sql text NOT NULL, part_of text);
CREATE TABLE ssmr_migration.copies (name text PRIMARY KEY, lsn bigint NOT NULL)`

// position is the part of the state that changes by compare-and-set.
type position struct {
	phase phase
	step  int           // the number of the phase's objects that have been created
	lsn   pglogrepl.LSN // all transactions that committed before it have been applied; 0 if there is no slot yet
}

// state is the row of ssmr_migration.state.
type state struct {
	position
	source string // identifies the source's cluster and database
	slot   string // names the slot in the source, and the one in the target
	skip   []string
	// reopenSource and reopenTarget hold the statements that undo the last closing of a database.
	reopenSource, reopenTarget string
	failBack                   bool // the target may have a publication and a slot
}

// Keys of advisory locks in the target.
const (
	workerLock  = 0x73736d726d696701 // held while copying or applying changes
	commandLock = 0x73736d726d696702 // held by Cutover, FailBack, Abort and Finish
)

var errPositionChanged = errors.New("another session has changed the migration's state")

// identify returns an identifier of the source that survives its restarts, and the name of its migration's slot.
func identify(ctx context.Context, source *database) (id, slot string, err error) {
	var isSSMR bool
	err = source.QueryRow(ctx, `SELECT system_identifier || '/' || oid, 'ssmr_migration_' || oid, pg_control_version IS NULL
		FROM pg_control_system(), pg_database WHERE datname = current_database()`).Scan(&id, &slot, &isSSMR)
	if isSSMR || sqlState(err) == "0A000" { // release 0.1.0 has no pg_control_system
		err = failf("the source is ssmr, but it must be PostgreSQL\nHINT: Give PostgreSQL as --source and ssmr as --target, even for a fail-back.")
	}
	return id, slot, err
}

// loadState reads m.state from the target. If the source is connected, it must be the migration's source.
func (m *Migration) loadState(ctx context.Context) error {
	var s state
	var version int
	var lsn int64
	exists, guarded, err := m.target.inspectState(ctx)
	if err == nil && exists && !guarded {
		err = m.guardOldState(ctx)
	}
	if err != nil {
		return err
	}
	if exists {
		err = m.target.QueryRow(ctx, `SELECT version, source, slot, skip, phase, step, lsn, reopen_source, reopen_target, fail_back
			FROM ssmr_migration.state`).Scan(&version, &s.source, &s.slot, &s.skip, &s.phase, &s.step, &lsn, &s.reopenSource, &s.reopenTarget, &s.failBack)
	}
	if err != nil {
		return fmt.Errorf("could not read the migration's state: %w", err)
	}
	s.lsn = pglogrepl.LSN(lsn)
	if !exists {
		s.skip = m.cfg.Skip
	} else if version != stateVersion {
		return failf("another version of ssmr-server has started this migration\nHINT: Continue with that version.")
	}
	if err := errors.Join(checkReopening(s.reopenSource, "ssmr_migration.state.reopen_source"),
		checkReopening(s.reopenTarget, "ssmr_migration.state.reopen_target")); err != nil {
		return err
	}
	if m.source.Conn != nil {
		id, slot, err := identify(ctx, m.source)
		if err != nil {
			return err
		}
		if exists && id != s.source {
			return failf("the target holds a migration from another database\nHINT: Check --source and --target.")
		}
		s.source, s.slot = id, slot
	}
	m.state = s
	return nil
}

// commit ends the target's open transaction. It commits only if it can move the recorded position from m.state to next.
func (m *Migration) commit(ctx context.Context, next position) error {
	old := m.state.position
	tag, err := m.target.Exec(ctx, "UPDATE ssmr_migration.state SET phase = $1, step = $2, lsn = $3 WHERE phase = $4 AND step = $5 AND lsn = $6",
		string(next.phase), next.step, int64(next.lsn), string(old.phase), old.step, int64(old.lsn))
	if err != nil {
		return err
	}
	if tag.RowsAffected() != 1 {
		return errPositionChanged
	}
	if err := m.target.run(ctx, "COMMIT"); err != nil {
		return err
	}
	m.state.position, m.progressed = next, true
	return nil
}

// advance moves the recorded position to next, in one transaction with the statements in sql.
func (m *Migration) advance(ctx context.Context, next position, sql string) error {
	if err := m.target.run(ctx, "BEGIN; "+sql); err != nil {
		return err
	}
	return m.commit(ctx, next)
}

// enter starts the next phase.
func (m *Migration) enter(ctx context.Context, next phase) error {
	statements, err := queryList[string](ctx, m.target, "SELECT sql FROM ssmr_migration.objects WHERE phase = $1 ORDER BY n", string(after(m.state.phase)))
	if err != nil {
		return err
	}
	return m.advance(ctx, position{phase: next, lsn: m.state.lsn}, strings.Join(statements, ";"))
}

func (m *Migration) tryLock(ctx context.Context, key int64) (bool, error) {
	return queryValue[bool](ctx, m.target, "SELECT pg_try_advisory_lock($1::bigint)", key)
}

// lock waits for an advisory lock. The session of a killed process may hold it for a few seconds.
func (m *Migration) lock(ctx context.Context, key int64) error {
	locked, err := m.tryLock(ctx, key)
	if locked || err != nil {
		return err
	}
	m.observer.Log(`waiting for the lock of another "ssmr-server migrate", or of a lost connection`)
	return m.target.run(ctx, "SELECT pg_advisory_lock($1::bigint)", key)
}

// open connects to both databases, takes an advisory lock, and loads the state.
func (m *Migration) open(ctx context.Context, key int64) error {
	if err := m.connect(ctx); err != nil {
		return err
	}
	if err := m.lock(ctx, key); err != nil {
		return err
	}
	if err := m.loadState(ctx); err != nil {
		return err
	}
	return m.checkConfinement(ctx)
}
