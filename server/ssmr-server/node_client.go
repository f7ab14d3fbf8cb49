package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/sql/sqlquote"
)

const (
	// statusPollInterval is the pause between the queries for the cluster's status.
	statusPollInterval = 500 * time.Millisecond
	// statusTimeout limits one such query, so that a node that hangs is reported.
	statusTimeout = 30 * time.Second
	// obstacleDelay is how long an obstacle must last before it is printed. Elections cause brief ones.
	obstacleDelay = 2 * time.Second
)

// clusterClient is the connection of a "node" command. It reconnects after a failure.
type clusterClient struct {
	cfg  *pgconn.Config
	conn *pgconn.PgConn // nil before the first statement
	out  io.Writer
	bar  *progressBar
}

func (c *clusterClient) close() {
	if c.conn != nil {
		_ = c.conn.Close(context.Background())
	}
}

func (c *clusterClient) exec(ctx context.Context, sql string) ([]*pgconn.Result, error) {
	if c.conn == nil || c.conn.IsClosed() {
		conn, err := pgconn.ConnectConfig(ctx, c.cfg)
		if err != nil {
			return nil, connectError(c.cfg, err)
		}
		c.conn = conn
	}
	results, err := c.conn.Exec(ctx, sql).ReadAll()
	if failure, ok := errors.AsType[*pgconn.PgError](err); ok {
		return nil, errors.New(serverMessage(failure))
	} else if err != nil {
		return nil, fmt.Errorf("the node did not answer: %w\nIt is safe to repeat the command", err)
	}
	return results, nil
}

func (c *clusterClient) alterNode(ctx context.Context, name, action string) error {
	_, err := c.exec(ctx, "ALTER NODE "+sqlquote.Literal(name)+" "+action)
	return err
}

func (c *clusterClient) status(ctx context.Context) (*clusterStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	results, err := c.exec(ctx, statusQuery)
	if err != nil {
		return nil, err
	}
	s, err := parseClusterStatus(results)
	if err != nil || len(s.groups) == 0 || s.groups[0].leader == "" {
		return s, err
	}
	if results, err = c.exec(ctx, stepsQuery); err != nil {
		return nil, err
	}
	for _, r := range results[0].Rows {
		s.steps = append(s.steps, allocatorStep{string(r[0]), string(r[1]), string(r[2]), string(r[3]), string(r[4])})
	}
	return s, nil
}

// waitOptions holds the flags of the commands that wait.
type waitOptions struct {
	timeout time.Duration // 0 means no limit
	skip    bool
}

// await polls the cluster's status until g is reached, and then prints success. Meanwhile it prints each new operation
// and each lasting obstacle once.
func (c *clusterClient) await(ctx context.Context, o *waitOptions, g goal, success string) error {
	if o.skip {
		_, err := fmt.Fprintln(c.out, `the request is recorded; follow it with "ssmr-server node list"`)
		return err
	}
	limited, cancel := ctx, context.CancelFunc(func() {})
	if o.timeout > 0 {
		limited, cancel = context.WithTimeout(ctx, o.timeout)
	}
	defer cancel()
	defer c.bar.clear()
	var obstacles []string
	var operationLog, obstacleLog changeLog
	for ok := true; ok; ok = backoff.Sleep(limited, statusPollInterval) {
		s, err := c.status(limited)
		if limited.Err() != nil {
			break
		}
		if err != nil {
			reason, _, _ := strings.Cut(err.Error(), "\n")
			obstacles = []string{reason}
		} else {
			a, err := g(s)
			if err != nil {
				return err
			}
			if a.reached {
				c.bar.clear()
				_, err := fmt.Fprintln(c.out, success)
				return err
			}
			for _, line := range operationLog.update(time.Now(), 0, s.operations()) {
				c.bar.println(line)
			}
			obstacles = a.obstacles
			c.bar.show(a.progress)
		}
		for _, line := range obstacleLog.update(time.Now(), obstacleDelay, obstacles) {
			c.bar.println("waiting: " + line)
		}
	}
	message := "interrupted"
	if ctx.Err() == nil {
		message = "timed out after " + o.timeout.String()
	}
	lines := slices.Concat([]string{message + "; the cluster continues, and the same command resumes waiting"}, obstacles)
	return errors.New(strings.Join(lines, "\n"))
}

// changeLog selects the lines of a repeated report that are worth printing. The zero value is ready to use.
type changeLog struct {
	since   map[string]time.Time // when each line of the last report first appeared
	printed map[string]bool
}

// update returns the lines that have been in every report for delay, and that it has not returned since they appeared.
func (l *changeLog) update(now time.Time, delay time.Duration, report []string) (lines []string) {
	next := changeLog{since: make(map[string]time.Time), printed: make(map[string]bool)}
	for _, line := range report {
		since, known := l.since[line]
		if !known {
			since = now
		}
		due := now.Sub(since) >= delay
		if due && !l.printed[line] && !next.printed[line] {
			lines = append(lines, line)
		}
		next.since[line], next.printed[line] = since, due
	}
	*l = next
	return lines
}
