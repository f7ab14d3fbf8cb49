package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/sql/sqlquote"
)

// FailBack is Cutover in reverse. It needs a cutover with CutoverOptions.FailBack. It fails if the source lacks a change of
// the target's schema or roles, unless the name of the object matches one of the accepted patterns, which are as in Config.Skip.
func (m *Migration) FailBack(ctx context.Context, accepted []string) error {
	if err := m.open(ctx, commandLock); err != nil && m.source.Conn != nil && m.target.Conn == nil {
		return failf("%s\nHINT: If ssmr is down, add --without-target to reopen PostgreSQL with the changes that it has received.", Describe(err))
	} else if err != nil {
		return err
	}
	switch {
	case m.state.phase == returned:
		if err := m.checkSalvaged(ctx, accepted); err != nil {
			return err
		}
		return m.completeFailBack(ctx)
	case m.state.phase != moved:
		return failf("there has been no cutover to fail back from\nHINT: To end a migration before its cutover, use \"ssmr-server migrate abort\".")
	case !m.state.failBack:
		return failf("the source does not have the changes since the cutover, which ran without --fail-back\nHINT: Copy the database with pg_dump.")
	}
	if err := m.checkNotLeft(ctx); err != nil {
		return err
	}
	var compared schemaComparison
	return m.handOver(ctx, handover{
		from: m.target, to: m.source, objects: &compared.refreshes, next: returned,
		stateColumn: "reopen_target", reopening: &m.state.reopenTarget,
		prepare: func(ctx context.Context, pairs [][2]*table) (err error) {
			if err := m.reverseStream(ctx); err != nil { // the cutover may have been killed after its commit
				return err
			}
			if err := m.checkSubscribed(ctx, pairs); err != nil {
				return err
			}
			compared, err = m.checkSourceIsComplete(ctx, accepted)
			return err
		},
		drain: m.drainTarget,
		seal: func(ctx context.Context) error {
			// An application may have changed the schema before it was stopped. A dump does not show that it has replaced a table.
			if err := m.checkUnchanged(ctx, compared); err != nil {
				return err
			}
			pairs, err := m.comparableTables(ctx, m.target, m.source)
			if err != nil {
				return err
			}
			return m.checkSubscribed(ctx, pairs)
		},
		complete: m.completeFailBack,
	})
}

// checkSalvaged compares the schemas if FailBackAlone has reopened the source, which it could not do without the target.
func (m *Migration) checkSalvaged(ctx context.Context, accepted []string) error {
	left, err := m.hasLeft(ctx)
	if err == nil && left && m.state.failBack {
		_, err = m.checkSourceIsComplete(ctx, accepted)
	}
	return err
}

// howToWrite tells the user how to change the source after the cutover has closed it.
const howToWrite = `PostgreSQL is closed, so connect to it as a superuser or as the migration's role, and first run "SET default_transaction_read_only = off".`

// checkSubscribed fails if the source's subscription lacks one of the target's tables.
func (m *Migration) checkSubscribed(ctx context.Context, pairs [][2]*table) error {
	subscribed, err := queryList[uint32](ctx, m.source, `SELECT srrelid FROM pg_subscription_rel JOIN pg_subscription s ON s.oid = srsubid
		WHERE subname = $1 AND srsubstate IN ('s', 'r')`, ownName)
	if err != nil {
		return err
	}
	for _, pair := range pairs {
		if t := pair[1]; !slices.Contains(subscribed, t.OID) {
			return failf("PostgreSQL does not receive the changes of table %[1]s, which was created after the cutover\n"+
				"HINT: Run \"ALTER PUBLICATION %[2]s ADD TABLE %[1]s\" in ssmr and \"ALTER SUBSCRIPTION %[2]s REFRESH PUBLICATION\" in PostgreSQL. "+
				"Repeat the command after PostgreSQL has copied the rows. %[3]s", t.Name, ownName, howToWrite)
		}
	}
	return nil
}

// drainTarget returns when the source has confirmed all transactions that the target has committed.
func (m *Migration) drainTarget(ctx context.Context) error {
	marker, err := queryLSN(ctx, m.target, "SELECT pg_current_wal_lsn()::text")
	if err != nil {
		return err
	}
	var last pglogrepl.LSN
	advanced := time.Now()
	return await(ctx, func() (bool, error) {
		confirmed, err := queryLSN(ctx, m.target, `SELECT confirmed_flush_lsn::text FROM pg_replication_slots
			WHERE slot_name = $1 AND wal_status IS DISTINCT FROM 'lost'`, m.state.slot)
		switch {
		case errors.Is(err, pgx.ErrNoRows):
			err = failf("the target's replication slot %s was dropped or invalidated\nHINT: Copy the database with pg_dump.", m.state.slot)
		case confirmed > last:
			last, advanced = confirmed, time.Now()
		case err == nil && time.Since(advanced) > drainTimeout/2:
			err = failf("the source's subscription %s makes no progress\nHINT: PostgreSQL's log has the reason. Repeat the command after you have fixed it.", ownName)
		}
		return confirmed >= marker, err
	})
}

func (m *Migration) completeFailBack(ctx context.Context) error {
	if err := m.source.dropSubscription(ctx); err != nil {
		return err
	}
	if err := m.source.reopen(ctx, m.state.reopenSource); err != nil {
		return err
	}
	if err := m.unsubscribe(ctx); err != nil {
		return err
	}
	m.observer.Log("the fail-back is complete: connect your applications to PostgreSQL")
	m.observer.Log("the database in ssmr is closed, and you can drop it")
	return nil
}

// publishTarget publishes the migrated tables. FOR ALL TABLES would include the state, which the source does not have.
func (m *Migration) publishTarget(ctx context.Context) error {
	if err := publish(ctx, m.target, m.tables); err != nil {
		return err
	}
	m.state.failBack = true
	return m.target.run(ctx, "UPDATE ssmr_migration.state SET fail_back = true")
}

// subscribe creates the source's subscription and its slot. The subscription stays disabled until the source's own slot
// is gone, so that no change can circle between the databases. A dry run only tests that the source reaches the publisher.
func (m *Migration) subscribe(ctx context.Context, publisher string, runAsOwner, dryRun bool) error {
	hint := "Correct --publisher or SSMR_MIGRATE_PUBLISHER. PostgreSQL's server must reach ssmr with that connection string."
	if publisher == "" {
		hint = "If PostgreSQL reaches ssmr at another address, give it with --publisher."
		publisher = connString(&m.target.config.Config)
	}
	if !dryRun {
		if err := m.target.run(ctx, "SELECT pg_create_logical_replication_slot($1, 'pgoutput')", m.state.slot); err != nil {
			return fmt.Errorf("could not create a replication slot in the target: %w", err)
		}
	}
	options := "copy_data = false, enabled = false, create_slot = false, slot_name = " + sqlquote.Literal(m.state.slot)
	if runAsOwner {
		options += ", run_as_owner = true"
	}
	create := fmt.Sprintf("CREATE SUBSCRIPTION %[1]s CONNECTION %[2]s PUBLICATION %[1]s WITH (%[3]s)", ownName, sqlquote.Literal(publisher), options)
	end := fmt.Sprintf("COMMENT ON SUBSCRIPTION %s IS %s; COMMIT", ownName, sqlquote.Literal(m.state.reopenSource)) // for FailBackAlone
	if dryRun {
		end = "ROLLBACK"
	}
	err := m.source.writeSecret(ctx, create, end)
	if sqlState(err) == "42601" { // the message may quote a part of the password
		return failf("the connection string of --publisher is invalid")
	} else if sqlState(err) == "2F003" {
		return failf("could not subscribe the source to the target: %s\nHINT: Without a superuser, PostgreSQL connects only if ssmr asks it for a password. "+
			"Give the role in ssmr a password, and remove any trust rule for PostgreSQL's address from the setting access.", Describe(err))
	} else if err != nil {
		return failf("could not subscribe the source to the target: %s\nHINT: %s", Describe(err), hint)
	}
	return nil
}

// writeSecret executes a statement that contains a password in a transaction of the source, and then executes end.
//
// PostgreSQL logs the text of DDL and of failed statements, and only a superuser can turn that off. The statement is therefore
// passed as a parameter. A block executes it, and replaces its error with one that lacks the text.
func (d *database) writeSecret(ctx context.Context, statement, end string) error {
	if d.superuser {
		if err := d.run(ctx, `SET log_statement = none; SET log_min_error_statement = panic; SET log_min_duration_statement = -1;
			SET log_min_duration_sample = -1; SET log_transaction_sample_rate = 0; SET track_activities = off; SET pg_stat_statements.track_utility = off`); err != nil {
			return err
		}
	}
	if err := d.run(ctx, "SELECT length(set_config('ssmr_migration.secret', $1, false))", statement); err != nil {
		return err
	}
	err := d.run(ctx, `BEGIN READ WRITE; DO $$ BEGIN EXECUTE current_setting('ssmr_migration.secret');
		EXCEPTION WHEN OTHERS THEN RAISE USING ERRCODE = SQLSTATE, MESSAGE = CASE SQLSTATE WHEN '42601' THEN 'invalid connection string' ELSE SQLERRM END;
		END $$; `+end)
	if err != nil {
		_ = d.run(ctx, "ROLLBACK") // if the connection has failed, so has the transaction
	}
	return cmp.Or(err, d.run(ctx, "RESET ssmr_migration.secret"))
}

// checkMaySubscribe fails unless the source's role can create a subscription and apply its changes.
func (m *Migration) checkMaySubscribe(ctx context.Context) error {
	if m.source.superuser {
		return nil
	}
	const problem = "only a superuser or, from PostgreSQL 16, a member of pg_create_subscription can subscribe the source to the target"
	member, err := queryValue[bool](ctx, m.source, "SELECT coalesce(pg_has_role(to_regrole('pg_create_subscription'), 'USAGE'), false)")
	if err != nil {
		return err
	} else if !member {
		return failf("%s\nHINT: Connect as such a role, or omit --fail-back.", problem)
	}
	owners, err := queryList[string](ctx, m.source, `SELECT DISTINCT relowner::regrole::text FROM pg_class
		WHERE oid = ANY ($1::oid[]) AND NOT pg_has_role(relowner, 'SET') ORDER BY 1`, m.tableOIDs())
	if err == nil && len(owners) > 0 {
		return failf("the subscription could not act as the owners of the tables\nHINT: Run \"GRANT %s TO CURRENT_USER WITH SET TRUE\" in PostgreSQL.", strings.Join(owners, ", "))
	}
	return err
}

// connString returns a libpq connection string with the hosts, the login and the TLS mode of config.
func connString(config *pgconn.Config) string {
	var hosts, ports []string
	mode := "require"
	for _, f := range append([]*pgconn.FallbackConfig{{Host: config.Host, Port: config.Port, TLSConfig: config.TLSConfig}}, config.Fallbacks...) {
		port := strconv.Itoa(int(f.Port))
		if n := len(hosts); n == 0 || hosts[n-1] != f.Host || ports[n-1] != port {
			hosts, ports = append(hosts, f.Host), append(ports, port)
		}
		switch {
		case f.TLSConfig == nil:
			mode = "prefer"
		case !f.TLSConfig.InsecureSkipVerify:
			mode = "verify-full"
		case f.TLSConfig.VerifyPeerCertificate != nil:
			mode = "verify-ca"
		}
	}
	quote := strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace
	return fmt.Sprintf("host='%s' port='%s' user='%s' password='%s' dbname='%s' sslmode=%s connect_timeout=10",
		quote(strings.Join(hosts, ",")), strings.Join(ports, ","), quote(config.User), quote(config.Password), quote(config.Database), mode)
}

// unsubscribe removes what publishTarget and subscribe have created.
func (m *Migration) unsubscribe(ctx context.Context) error {
	if !m.state.failBack {
		return nil
	}
	if m.source.Conn != nil {
		if err := m.source.dropSubscription(ctx); err != nil {
			return err
		}
	}
	if err := m.target.unpublish(ctx, m.state.slot); err != nil {
		return err
	}
	if err := m.target.run(ctx, "UPDATE ssmr_migration.state SET fail_back = false"); err != nil {
		return err
	}
	m.state.failBack = false
	return nil
}

// ownSubscription selects the migration's subscription.
const ownSubscription = "pg_subscription s WHERE subname = '" + ownName + "' AND subdbid = " + thisDatabase

func (d *database) isSubscribed(ctx context.Context) (bool, error) {
	return queryValue[bool](ctx, d, "SELECT EXISTS (SELECT FROM "+ownSubscription+")")
}

// dropSubscription drops the migration's subscription if it exists, without contacting the publisher.
func (d *database) dropSubscription(ctx context.Context) error {
	exists, err := d.isSubscribed(ctx)
	if !exists || err != nil {
		return err
	}
	return d.write(ctx, fmt.Sprintf("ALTER SUBSCRIPTION %[1]s DISABLE; ALTER SUBSCRIPTION %[1]s SET (slot_name = NONE); DROP SUBSCRIPTION %[1]s", ownName))
}

// unpublish drops the migration's slot and publication if they exist.
func (d *database) unpublish(ctx context.Context, slot string) error {
	if err := d.dropSlot(ctx, slot); err != nil {
		return fmt.Errorf("could not drop the replication slot %s of %s: %w", slot, d.label, err)
	}
	return d.write(ctx, "DROP PUBLICATION IF EXISTS "+ownName)
}
