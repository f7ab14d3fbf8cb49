package migrate

import (
	"context"
	"fmt"
)

const dropState = "DROP SCHEMA IF EXISTS ssmr_migration CASCADE"

// Abort ends a migration before its cutover, and stops a concurrent Run. It removes the slot and the publication from
// the source, and reopens the source if a cutover was killed. The copied tables stay in the target.
//
// If Config.Target is empty, Abort only removes the slot and the publication.
func (m *Migration) Abort(ctx context.Context) error {
	if err := m.source.connect(ctx); err != nil {
		return err
	}
	_, slot, err := identify(ctx, m.source)
	if err != nil {
		return err
	}
	if m.target.config != nil {
		if err := m.openTarget(ctx); err != nil && isTransient(err) {
			return failf("%s\nHINT: If the target is lost, omit --target to clean up only the source.", Describe(err))
		} else if err != nil {
			return err
		}
		if m.state.phase == moved || m.state.phase == returned {
			return failf("the cutover has already happened\nHINT: Use \"ssmr-server migrate failback\" to return to PostgreSQL, or \"ssmr-server migrate finish\" to end the migration.")
		}
		if err := m.unsubscribe(ctx); err != nil {
			return err
		}
		if err := m.source.reopen(ctx, m.state.reopenSource); err != nil {
			return err
		}
		if err := m.target.run(ctx, dropState); err != nil {
			return err
		}
	} else if subscribed, err := m.source.isSubscribed(ctx); err != nil {
		return err
	} else if subscribed {
		return failf("the source is subscribed to the target, so a cutover has closed it\nHINT: Use \"ssmr-server migrate failback --without-target\" first.")
	}
	// Interrupt Run, which may be about to create the slot.
	if err := m.source.run(ctx, "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = $1 AND pid <> pg_backend_pid() AND datid = "+thisDatabase, ownName); err != nil {
		return err
	}
	if err := m.source.unpublish(ctx, slot); err != nil {
		return err
	}
	m.observer.Log("the source no longer has the migration's slot and publication")
	if m.state.phase != notStarted {
		m.observer.Log("the copied tables remain in the target; to start again, drop and create its database")
	}
	return nil
}

// Finish ends a migration after its cutover. It removes the subscription for the fail-back, and the state. The source
// stays closed. If Config.Source is empty, it cleans up only the target.
func (m *Migration) Finish(ctx context.Context) error {
	if m.source.config != nil {
		if err := m.source.connect(ctx); err != nil {
			return failf("%s\nHINT: If the source no longer exists, omit --source to clean up only the target.", Describe(err))
		}
	}
	if err := m.openTarget(ctx); err != nil {
		return err
	}
	if err := m.checkNotLeft(ctx); err != nil {
		return err
	}
	switch {
	case m.state.phase == notStarted:
		m.observer.Log("the target has no migration")
		return nil
	case m.state.phase != moved && m.state.phase != returned:
		return failf("there has been no cutover\nHINT: Use \"ssmr-server migrate cutover\" or \"ssmr-server migrate abort\".")
	case m.state.phase == returned && m.state.failBack:
		return failf("the fail-back is incomplete\nHINT: Repeat \"ssmr-server migrate failback\".")
	case m.state.failBack:
		if err := m.observer.Confirm(ctx, "End PostgreSQL's subscription, so that you can no longer fail back?"); err != nil {
			return err
		}
	}
	if err := m.unsubscribe(ctx); err != nil {
		return err
	}
	if err := m.dropScratch(ctx); err != nil { // a fail-back may have been killed
		return err
	}
	if m.source.Conn != nil {
		if err := m.source.unpublish(ctx, m.state.slot); err != nil {
			return err
		}
	}
	if m.state.phase == moved {
		if err := m.target.reopen(ctx, m.state.reopenTarget); err != nil { // a fail-back may have been killed
			return err
		}
	}
	if err := m.target.run(ctx, dropState); err != nil {
		return err
	}
	m.observer.Log("the migration is finished")
	closed, statements := "PostgreSQL", m.state.reopenSource
	if m.state.phase == returned {
		closed, statements = "ssmr", m.state.reopenTarget
	}
	role := "a superuser"
	if m.state.phase == moved && m.source.Conn != nil && !m.source.superuser {
		role = m.source.config.User
	}
	m.observer.Log(fmt.Sprintf("the database in %s stays closed; to open it, connect to it as %s and run: BEGIN READ WRITE; %s COMMIT;", closed, role, statements))
	return nil
}

// openTarget is like open, but leaves the connection to the source as it is.
func (m *Migration) openTarget(ctx context.Context) error {
	if err := m.target.connect(ctx); err != nil {
		return err
	}
	if err := m.lock(ctx, commandLock); err != nil {
		return err
	}
	return m.loadState(ctx)
}
