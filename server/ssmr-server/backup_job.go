package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/spf13/cobra"

	"github.com/ssmr/ssmr/internal/lib/backoff"
)

// jobPollInterval is the pause between the queries for a job's progress, and between requests to cancel it.
const jobPollInterval = 250 * time.Millisecond

func addConnectFlag(cmd *cobra.Command) *string {
	return cmd.Flags().String("connect", "",
		"PostgreSQL connection `string` of a node; PGHOST, PGPASSWORD and the like also apply, and the defaults are host=127.0.0.1 port=5433 user=postgres dbname=postgres")
}

// connectionDefaults maps environment variables to the settings that apply in their absence. Every cluster accepts this
// database name, and starts with this superuser.
var connectionDefaults = map[string]string{
	"PGHOST": "host=127.0.0.1", "PGPORT": "port=5433", "PGUSER": "user=postgres", "PGDATABASE": "dbname=postgres",
	"PGCONNECT_TIMEOUT": "connect_timeout=30",
}

var serviceKeyword = regexp.MustCompile(`(^|\s)service\s*=`)

// connectionConfig parses a connection string. It adds connectionDefaults unless the string is a URL or a connection
// service is used, whose settings they would override.
func connectionConfig(connect string, environ []string) (*pgconn.Config, error) {
	isURL := strings.HasPrefix(connect, "postgres://") || strings.HasPrefix(connect, "postgresql://")
	if !isURL && !serviceKeyword.MatchString(connect) && getenv(environ, "PGSERVICE") == "" {
		for variable, setting := range connectionDefaults {
			if getenv(environ, variable) == "" {
				connect = setting + " " + connect
			}
		}
	}
	cfg, err := pgconn.ParseConfig(connect)
	if err != nil {
		return nil, usageError{err}
	}
	cfg.RuntimeParams["application_name"] = cmp.Or(cfg.RuntimeParams["application_name"], "ssmr-server")
	// A role's default timeout is meant for queries.
	cfg.RuntimeParams["statement_timeout"] = cmp.Or(cfg.RuntimeParams["statement_timeout"], "0")
	// The commands run as a superuser, so their queries must not find the functions and operators of other roles.
	cfg.RuntimeParams["search_path"] = "pg_catalog"
	return cfg, nil
}

// runJob runs a BACKUP or RESTORE statement on a node, shows its progress, and prints its result after the word
// verb. When ctx ends, it cancels the statement and still waits for the outcome, because the statement may succeed.
func runJob(ctx context.Context, cmd *cobra.Command, environ []string, connect, statement, verb string) error {
	cfg, err := connectionConfig(connect, environ)
	if err != nil {
		return err
	}
	bar := newProgressBar(cmd.ErrOrStderr())
	cfg.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
		bar.println(n.Severity + ": " + serverMessage((*pgconn.PgError)(n)))
	}
	conn, err := pgconn.ConnectConfig(ctx, cfg)
	if err != nil {
		return connectError(cfg, err)
	}
	uncanceled := context.WithoutCancel(ctx)
	defer conn.Close(uncanceled)

	running, finish := context.WithCancel(uncanceled)
	var watchers sync.WaitGroup
	watchers.Go(func() { forwardCancel(ctx, running, conn) })
	if bar.isShown() {
		watchers.Go(func() { watchJob(running, cfg, conn.PID(), bar) })
	}
	began := time.Now()
	results, err := conn.Exec(uncanceled, statement).ReadAll()
	finish()
	watchers.Wait()
	bar.clear()

	if failure, ok := errors.AsType[*pgconn.PgError](err); ok {
		return errors.New(serverMessage(failure))
	} else if err != nil {
		return fmt.Errorf("the connection to the node was lost, so the outcome is unknown: %w", err)
	}
	if len(results) != 1 || len(results[0].Rows) != 1 || len(results[0].Rows[0]) < 4 {
		return errors.New("the node returned an unexpected result")
	}
	row := results[0].Rows[0]
	fmt.Fprintf(cmd.OutOrStdout(), "%s backup %s: %s, %s, %s in %s\n", verb, row[0],
		count(integer(row[1]), "table"), count(integer(row[2]), "row"), formatBytes(integer(row[3])), formatDuration(time.Since(began)))
	return nil
}

// connectError shortens an error of pgconn, which reports each address twice: with TLS and without.
func connectError(cfg *pgconn.Config, err error) error {
	var reason string
	if rejection, ok := errors.AsType[*pgconn.PgError](err); ok {
		reason = serverMessage(rejection)
	} else {
		reason = strings.Join(slices.Compact(strings.Split(cmp.Or(errors.Unwrap(err), err).Error(), "\n")), "; ")
	}
	return fmt.Errorf("could not connect as user %q: %s\nUse --connect to choose the node and a superuser, and PGPASSWORD or ~/.pgpass for the password", cfg.User, reason)
}

// forwardCancel cancels the statement on conn once interrupted ends. It repeats the request until running ends,
// because the node ignores one that arrives before the statement.
func forwardCancel(interrupted, running context.Context, conn *pgconn.PgConn) {
	select {
	case <-interrupted.Done():
		for ok := true; ok; ok = backoff.Sleep(running, jobPollInterval) {
			_ = conn.CancelRequest(running)
		}
	case <-running.Done():
	}
}

// watchJob shows the progress of the session with the given process ID until ctx ends. It ignores errors, because the
// job does not depend on it.
func watchJob(ctx context.Context, cfg *pgconn.Config, pid uint32, bar *progressBar) {
	conn, err := pgconn.ConnectConfig(ctx, cfg.Copy())
	if err != nil {
		return
	}
	defer conn.Close(ctx)
	query := fmt.Sprintf("SELECT phase, done, total, unit FROM ssmr.jobs WHERE pid = %d AND phase IS NOT NULL", pid)
	for backoff.Sleep(ctx, jobPollInterval) {
		if results, err := conn.Exec(ctx, query).ReadAll(); err == nil && len(results[0].Rows) > 0 {
			row := results[0].Rows[0]
			bar.show(progress{string(row[0]), integer(row[1]), integer(row[2]), string(row[3])})
		}
	}
}

// integer returns the value of an integer column, or 0 for NULL.
func integer(column []byte) int64 {
	n, _ := strconv.ParseInt(string(column), 10, 64)
	return n
}

// serverMessage formats an error or a notice as psql does, without its severity.
func serverMessage(e *pgconn.PgError) string {
	text := e.Message
	if e.Detail != "" {
		text += "\nDETAIL: " + e.Detail
	}
	if e.Hint != "" {
		text += "\nHINT: " + e.Hint
	}
	return text
}
