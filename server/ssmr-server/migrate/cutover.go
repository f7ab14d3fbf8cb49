package migrate

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pglogrepl"
)

const (
	// drainTimeout limits each wait between the stop of the writers and the arrival of the last change.
	drainTimeout = time.Minute
	// recoveryTimeout limits the attempts to complete or undo a handover that has failed.
	recoveryTimeout = time.Minute
)

// CutoverOptions are the options of Cutover.
type CutoverOptions struct {
	// FailBack subscribes the source to the target, so that Migration.FailBack can return to it.
	FailBack bool
	// TrustOwners allows FailBack although the source would run the code of the tables' owners as the migration's role.
	TrustOwners bool
	// Publisher is the connection string with which the source reaches the target. If it is empty, it is derived from
	// Config.Target.
	Publisher string
	// Accept lists the changes of the source's roles that the target may lack. The patterns are as in Config.Skip.
	Accept []string
}

// Cutover makes the target the database that applications write to. It asks for confirmation, closes the source, applies
// the last changes, and compares the databases. If it fails, it reopens the source. Run may be active at the same time.
func (m *Migration) Cutover(ctx context.Context, o CutoverOptions) error {
	if err := m.open(ctx, commandLock); err != nil {
		return err
	}
	switch m.state.phase {
	case notStarted, creating, copying, building:
		return failf("the target does not have all rows and indexes yet\nHINT: Start \"ssmr-server migrate run\", and wait until it follows the source's changes.")
	case returned:
		return failf("the migration has failed back\nHINT: Use \"ssmr-server migrate finish\", and start again with an empty database.")
	case moved:
		return m.completeCutover(ctx)
	}
	objects, change, err := m.loadSchema(ctx)
	if err != nil {
		return err
	}
	if err := m.checkFollowed(ctx, change); err != nil {
		return err
	}
	if err := m.checkNoSubscription(ctx); err != nil {
		return err
	}
	if err := m.checkTargetHasRoles(ctx, o.Accept); err != nil {
		return err
	}
	var runAsOwner bool
	if o.FailBack {
		if err := m.checkMaySubscribe(ctx); err != nil {
			return err
		}
		if _, err := m.target.dump(ctx, m.cfg.Target); err != nil {
			return failf("a fail-back could not compare the schemas: %s\nHINT: Put pg_dump of version 15 or later on the PATH.", Describe(err))
		}
		if runAsOwner, err = m.chooseApplier(ctx, o.TrustOwners); err != nil {
			return err
		}
	}
	if o.FailBack && !o.TrustOwners {
		if err := m.checkSubscriber(ctx); err != nil {
			return err
		}
	}
	return m.handOver(ctx, handover{
		from: m.source, to: m.target, objects: &objects, next: moved,
		stateColumn: "reopen_source", reopening: &m.state.reopenSource,
		prepare: func(ctx context.Context, _ [][2]*table) error {
			if err := m.unsubscribe(ctx); err != nil || !o.FailBack { // an interrupted cutover may have subscribed
				return err
			}
			if err := m.publishTarget(ctx); err != nil {
				return err
			}
			return m.subscribe(ctx, o.Publisher, runAsOwner, true)
		},
		drain: m.drainSource,
		seal: func(ctx context.Context) error {
			if err := m.checkTargetHasRoles(ctx, o.Accept); err != nil {
				return err
			}
			if err := m.compareSchema(ctx, objects); err != nil || !o.FailBack {
				return err
			}
			if err := m.recordRoles(ctx, m.target, atCutover); err != nil {
				return err
			}
			return m.subscribe(ctx, o.Publisher, runAsOwner, false)
		},
		complete: m.completeCutover,
	})
}

// checkNoSubscription fails if a subscription writes to the source. It would continue after the source is closed, and the target would
// never get those rows.
func (m *Migration) checkNoSubscription(ctx context.Context) error {
	names, err := queryList[string](ctx, m.source,
		"SELECT quote_ident(subname) FROM pg_subscription WHERE subenabled AND subname <> $1 AND subdbid = "+thisDatabase+" ORDER BY 1", ownName)
	if err == nil && len(names) > 0 {
		return failf("subscription %[1]s would keep writing to the source\nHINT: Run \"ALTER SUBSCRIPTION %[1]s DISABLE\" in PostgreSQL.", names[0])
	}
	return err
}

// drainSource returns when the target has all transactions that the source has committed. It applies them itself if Run
// is not active.
func (m *Migration) drainSource(ctx context.Context) error {
	marker, err := m.markSource(ctx)
	if err != nil {
		return err
	}
	return await(ctx, func() (bool, error) {
		locked, err := m.tryLock(ctx, workerLock)
		if err != nil {
			return false, err
		}
		lsn, err := queryValue[int64](ctx, m.target, "SELECT lsn FROM ssmr_migration.state")
		if err != nil {
			return false, err
		}
		if m.state.lsn = pglogrepl.LSN(lsn); locked {
			err = m.takeOver(ctx, marker)
		}
		return m.state.lsn >= marker, err
	})
}

// takeOver applies the source's changes in the place of Run, unless that has replaced a table since m.tables was loaded.
func (m *Migration) takeOver(ctx context.Context, until pglogrepl.LSN) error {
	copies, err := m.loadCopies(ctx)
	if err != nil {
		return err
	}
	var changed []string
	for _, t := range m.tables {
		if copies[t.Name] != t.copiedAt {
			changed = append(changed, t.Name)
		}
		delete(copies, t.Name)
	}
	if changed = slices.AppendSeq(changed, maps.Keys(copies)); len(changed) > 0 {
		return tablesChanged(changed)
	}
	return m.follow(ctx, until, nil)
}

// completeCutover does the work that remains after the target has become the database to write to.
func (m *Migration) completeCutover(ctx context.Context) error {
	if err := m.reverseStream(ctx); err != nil {
		return err
	}
	if err := m.unmarkRoles(ctx); err != nil {
		return err
	}
	next := `PostgreSQL is closed; "ssmr-server migrate finish" removes the migration's state from ssmr`
	if m.state.failBack {
		next = `PostgreSQL is closed and follows ssmr; return to it with "ssmr-server migrate failback", or use "ssmr-server migrate finish"`
	}
	m.observer.Log("the cutover is complete: connect your applications to ssmr")
	m.observer.Log(next)
	return nil
}

// reverseStream drops the source's slot, and then enables its subscription if it has one.
func (m *Migration) reverseStream(ctx context.Context) error {
	if err := m.source.unpublish(ctx, m.state.slot); err != nil || !m.state.failBack {
		return err
	}
	return m.source.write(ctx, "ALTER SUBSCRIPTION "+ownName+" ENABLE")
}

// handover moves the writers from one database to the other. It describes a cutover or a fail-back.
type handover struct {
	from, to *database
	objects  *[]object // has the refreshes of the materialized views once prepare has run
	next     phase     // entering it commits the handover
	// stateColumn and reopening hold the statements that reopen from.
	stateColumn string
	reopening   *string

	prepare  func(context.Context, [][2]*table) error // runs before the writers are stopped
	drain    func(context.Context) error              // waits until to has all changes of from
	seal     func(context.Context) error              // is the last step before the commit
	complete func(context.Context) error              // runs after the commit, and can be repeated
}

// handOver executes h. After a failure or an interruption, it leaves one of the databases open.
func (m *Migration) handOver(ctx context.Context, h handover) error {
	if err := m.confirm(ctx, h); err != nil {
		return err
	}
	wasClosed, err := h.from.isClosed(ctx)
	if err != nil {
		return err
	}
	var stopped time.Time
	pairs, failure := m.approach(ctx, h)
	if failure == nil {
		stopped = time.Now()
		failure = m.stopAndCompare(ctx, h, pairs)
	}
	committing := failure == nil
	if committing {
		// Run may advance the LSN at any time, so only the phase is set.
		failure = m.target.run(ctx, "UPDATE ssmr_migration.state SET phase = $1", string(h.next))
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recoveryTimeout)
	defer cancel()
	if !committing {
		return m.rollBack(ctx, h, failure)
	}
	// The databases are equal, so go forward even if the outcome of the commit is unknown.
	err = m.retry(ctx, func() error {
		if failure != nil {
			if err := m.open(ctx, commandLock); err != nil {
				return err
			}
			if err := m.target.run(ctx, "UPDATE ssmr_migration.state SET phase = $1", string(h.next)); err != nil {
				return err
			}
		}
		failure = h.complete(ctx)
		return failure
	})
	if err != nil {
		return failf("%s\nHINT: The databases are equal, and %s is closed. Repeat the command.", Describe(err), h.from.label)
	}
	pause := fmt.Sprintf("writers were stopped for %.1fs", time.Since(stopped).Seconds())
	if wasClosed {
		pause = "writers were stopped since before this command started"
	}
	m.observer.Log(pause)
	return nil
}

func (m *Migration) confirm(ctx context.Context, h handover) error {
	sessions, err := queryValue[int64](ctx, h.from, "SELECT count(*) FROM "+otherSessions)
	if err != nil {
		return err
	}
	roles, err := h.from.unstoppableRoles(ctx)
	if err != nil {
		return err
	} else if len(roles) > 0 {
		m.observer.Log("warning: " + unstoppableProblem(roles))
	}
	return m.observer.Confirm(ctx, fmt.Sprintf("Close database %s on %s (%s) and end its %s?",
		h.from.name, h.from.PgConn().Conn().RemoteAddr(), h.from.label, count(sessions, "session")))
}

// approach does the work that need not stop the writers. It returns the tables to compare.
func (m *Migration) approach(ctx context.Context, h handover) ([][2]*table, error) {
	if err := h.from.checkMayEndSessions(ctx, m.cfg.IgnoreSessionsOf); err != nil {
		return nil, err
	}
	pairs, err := m.comparableTables(ctx, h.from, h.to)
	if err != nil {
		return nil, err
	}
	if err := h.prepare(ctx, pairs); err != nil {
		return nil, err
	}
	// Changes pile up during a long drain. Repeat it until it is quick, or no longer gets quicker.
	m.observer.Progress("catching up", 0, 0, "")
	for previous := time.Duration(0); ; {
		began := time.Now()
		if err := h.drain(ctx); err != nil {
			return nil, err
		}
		took := time.Since(began)
		if took < 2*time.Second || previous > 0 && took >= previous {
			return pairs, nil
		}
		previous = took
	}
}

// withinTimeout runs a step during which the writers are stopped. problem describes a step that exceeds drainTimeout.
func withinTimeout(ctx context.Context, problem string, step func(context.Context) error) error {
	limited, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	err := step(limited)
	if err != nil && ctx.Err() == nil && limited.Err() != nil {
		return failf("%s within %s", problem, drainTimeout)
	}
	return err
}

// stopAndCompare closes h.from, and makes sure that h.to is equal to it.
func (m *Migration) stopAndCompare(ctx context.Context, h handover, pairs [][2]*table) error {
	if err := m.stopWriters(ctx, h.from, h.stateColumn, h.reopening); err != nil {
		return err
	}
	m.observer.Log(fmt.Sprintf("closed %s; these statements would reopen it: %s", h.from.label, *h.reopening))
	m.observer.Progress("applying the last changes", 0, 0, "")
	if err := withinTimeout(ctx, h.to.label+" has not received the last changes", h.drain); err != nil {
		return err
	}
	sequences, err := copySequences(ctx, h.from, h.to)
	if err != nil {
		return err
	}
	if err := m.refreshViews(ctx, h.to, *h.objects); err != nil {
		return err
	}
	began := time.Now()
	rows, err := m.compareRows(ctx, h.from, h.to, pairs)
	if err != nil {
		return err
	}
	m.observer.Log(fmt.Sprintf("copied %s; the checksums of %s with %s are equal, and took %.1fs",
		count(sequences, "sequence"), count(len(pairs), "table"), count(rows, "row"), time.Since(began).Seconds()))
	return h.seal(ctx)
}

// rollBack reopens h.from after a handover has failed before its commit. It does so first, because the other database
// may be unavailable.
func (m *Migration) rollBack(ctx context.Context, h handover, failure error) error {
	if errors.Is(failure, context.Canceled) {
		failure = errors.New("interrupted")
	}
	if err := m.retry(ctx, func() error {
		if err := h.from.connect(ctx); err != nil {
			return err
		}
		return h.from.reopen(ctx, *h.reopening)
	}); err != nil {
		return failf("%s\n%s may still be closed: %s\nHINT: Repeat the command, or reopen it with: %s", Describe(failure), h.from.label, Describe(err), *h.reopening)
	}
	if h.next == returned {
		m.observer.Log("the fail-back did not happen: the database in ssmr (the target) is open, so keep your applications there; PostgreSQL (the source) stays closed")
		return failure
	}
	m.observer.Log("the cutover did not happen: the source is open, so keep your applications on PostgreSQL")
	if !m.state.failBack {
		return failure
	}
	if err := m.retry(ctx, func() error {
		if err := m.connect(ctx); err != nil {
			return err
		}
		return m.unsubscribe(ctx)
	}); err != nil {
		m.observer.Log("warning: could not remove the subscription for the fail-back: " + Describe(err))
	}
	return failure
}
