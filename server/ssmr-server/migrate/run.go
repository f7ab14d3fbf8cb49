package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pglogrepl"
)

// Run starts or resumes the migration. It follows the source's changes until a cutover succeeds, and then returns nil.
// It retries for as long as a database is unavailable, unless it has never reached it.
func (m *Migration) Run(ctx context.Context) error {
	return m.retry(ctx, func() error {
		for {
			err := m.resume(ctx)
			if err != nil && ctx.Err() == nil && m.state.phase != notStarted && !errors.Is(err, errTablesChanged) {
				err = m.diagnose(ctx, err)
			}
			if !errors.Is(err, errTablesChanged) {
				return err
			}
		}
	})
}

var errAborted = failf("the migration was aborted")

// resume does the remaining work on new connections.
func (m *Migration) resume(ctx context.Context) error {
	started := m.state.phase != notStarted
	if err := m.open(ctx, workerLock); err != nil {
		return err
	}
	switch m.state.phase {
	case notStarted:
		if started {
			return errAborted
		}
		if err := m.start(ctx); err != nil {
			return err
		}
	case moved, returned:
		m.observer.Log(nothingToFollow)
		return nil
	default:
		if len(m.cfg.Skip) > 0 && !slices.Equal(m.cfg.Skip, m.state.skip) {
			return failf("--skip cannot change after the migration has started\nHINT: Omit it, or use \"ssmr-server migrate abort\" and start again.")
		}
		m.observer.Log("resuming in phase " + string(m.state.phase))
	}
	if m.state.phase == creating {
		if err := m.target.endOrdinarySessions(ctx); err != nil {
			return err
		}
		if err := m.createObjects(ctx, "creating tables", copying); err != nil {
			return err
		}
	}
	if m.state.phase == copying {
		objects, err := m.copyRows(ctx)
		if err != nil {
			return err
		}
		// A foreign key could not be built if it referred to the rows of a partition that the target lacks.
		if err := m.compareSchema(ctx, objects); err != nil {
			return err
		}
		if err := m.enter(ctx, building); err != nil {
			return err
		}
	}
	if m.state.phase == building {
		if err := m.createObjects(ctx, "building indexes", following); err != nil {
			return err
		}
	}
	objects, err := m.copyRows(ctx)
	if err != nil {
		return err
	}
	m.observer.Log(`following the source's changes; "ssmr-server migrate cutover" completes the migration`)
	return m.follow(ctx, forever, &watcher{objects: objects})
}

const nothingToFollow = "the cutover is complete, so there is nothing left to follow"

// diagnose looks for the cause of a failure, and returns nil if that is a cutover. An abort or a commit whose outcome
// was unknown can cause an error that only seems permanent. A schema change may show first as a rejected value.
func (m *Migration) diagnose(ctx context.Context, failure error) error {
	current := *m
	err := m.connect(ctx)
	if err == nil {
		err = current.loadState(ctx)
	}
	switch {
	case err == nil && current.state.phase == moved:
		m.observer.Log(nothingToFollow)
		return nil
	case err == nil && current.state.phase == notStarted:
		return errAborted
	case isTransient(failure):
		return failure
	case err != nil:
		return err
	case current.state.position != m.state.position:
		return errPositionChanged
	}
	known := m.tableOIDs()
	if _, _, err := m.loadSchema(ctx); errors.Is(err, errSchemaChanged) {
		return err
	} else if err == nil && len(known) > 0 && !slices.Equal(known, m.tableOIDs()) { // a table may have been dropped before its copy
		return errTablesChanged
	}
	return failure
}

// start checks both databases, and then creates the roles and the state in one transaction.
func (m *Migration) start(ctx context.Context) error {
	objects, err := m.check(ctx)
	if err != nil {
		return err
	}
	if err := m.target.run(ctx, "BEGIN; "+stateSchema); err != nil {
		return err
	}
	if err := m.target.guardState(ctx); err != nil {
		return err
	}
	// The record precedes the copy, so that the cutover notices a change between them.
	if err := m.recordRoles(ctx, m.source, atStart); err != nil {
		return err
	}
	digests, err := m.source.roleDigests(ctx)
	if err != nil {
		return err
	}
	roles, err := m.roleObjects(ctx)
	if err != nil {
		return err
	}
	if err := m.createRoleObjects(ctx, roles); err != nil {
		return err
	}
	if err := m.markRoles(ctx, roles, digests); err != nil {
		return err
	}
	admissions, err := m.lockOut(ctx, objects)
	if err != nil {
		return err
	}
	defaults := object{Name: "DEFAULT ACL of the target", Phase: after(building)}
	if defaults.SQL, err = m.target.suspendDefaultPrivileges(ctx); err != nil {
		return err
	}
	if err := m.storeObjects(ctx, slices.Concat(objects, admissions, []object{defaults})); err != nil {
		return err
	}
	if err := m.target.run(ctx, "INSERT INTO ssmr_migration.state (version, source, slot, skip, phase) VALUES ($1, $2, $3, $4, '')",
		stateVersion, m.state.source, m.state.slot, m.state.skip); err != nil {
		return err
	}
	return m.commit(ctx, position{phase: creating})
}

// loadSchema sets m.tables, and returns the stored objects and the source's changes to them. It fails if Run cannot follow those.
func (m *Migration) loadSchema(ctx context.Context) (stored []object, change schemaChange, err error) {
	if stored, err = m.storedObjects(ctx); err != nil {
		return nil, change, err
	}
	if change, err = m.findChange(ctx, stored); err != nil {
		return nil, change, err
	}
	if m.tables, err = m.describeTables(ctx, m.source, change.inSource); err != nil {
		return nil, change, err
	}
	copies, err := m.loadCopies(ctx)
	if err != nil {
		return nil, change, err
	}
	for _, t := range m.tables {
		t.copiedAt = copies[t.Name]
	}
	return stored, change, nil
}

// loadCopies returns the LSNs of the snapshots that the tables were copied from, by the names of the tables.
func (m *Migration) loadCopies(ctx context.Context) (map[string]pglogrepl.LSN, error) {
	copies, err := queryStructs[struct {
		Name string
		LSN  int64
	}](ctx, m.target, "SELECT name, lsn FROM ssmr_migration.copies")
	copiedAt := make(map[string]pglogrepl.LSN)
	for _, c := range copies {
		copiedAt[c.Name] = pglogrepl.LSN(c.LSN)
	}
	return copiedAt, err
}

// createObjects creates the remaining objects of the current phase, and then enters the next one. The recorded step counts the
// stored objects, so changes of the source's partitions must wait until then.
func (m *Migration) createObjects(ctx context.Context, step string, next phase) error {
	all, _, err := m.loadSchema(ctx)
	if err != nil {
		return err
	}
	objects, done := inPhase(all, m.state.phase), "created the tables"
	if m.state.phase == building {
		owner, err := queryStructs[object](ctx, m.target, "SELECT name, phase, sql FROM ssmr_migration.objects WHERE phase = $1", string(schemaComplete))
		if err != nil {
			return err
		}
		objects = slices.Concat(objects, owner, inPhase(all, following))
		done = "built the indexes, constraints and triggers"
	}
	for i := m.state.step; i < len(objects); i++ {
		m.observer.Progress(step, int64(i), int64(len(objects)), "objects")
		if err := m.advance(ctx, position{m.state.phase, i + 1, m.state.lsn}, objects[i].SQL); err != nil {
			return fmt.Errorf("could not create %s: %w", objects[i].Name, err)
		}
	}
	if err := m.target.awaitIndexes(ctx); err != nil {
		return err
	}
	if err := m.attachIndexes(ctx); err != nil {
		return err
	}
	if err := m.enter(ctx, next); err != nil {
		return err
	}
	m.observer.Log(done)
	return nil
}

// awaitIndexes waits for the indexes that a transaction has created, which ssmr completes in the background. The index of a
// partitioned table stays invalid for as long as a partition lacks it.
func (d *database) awaitIndexes(ctx context.Context) error {
	return await(ctx, func() (bool, error) {
		return queryValue[bool](ctx, d, "SELECT NOT EXISTS (SELECT FROM pg_index JOIN pg_class c ON c.oid = indexrelid WHERE NOT indisvalid AND relkind = 'i')")
	})
}
