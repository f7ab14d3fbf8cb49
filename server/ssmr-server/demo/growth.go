package demo

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/lib/backoff"
)

const (
	// MinGrowthRate is the lowest Config.Rate at which the load justifies six leaders.
	MinGrowthRate = 20
	grownNodes    = 6
	watchInterval = 2 * time.Second
)

// runGrowth starts the task tracker on the first node, and adds the other nodes when the user asks for them. The goroutines
// that it adds to running end with ctx.
func runGrowth(ctx context.Context, cfg Config, nodes []*node, running *sync.WaitGroup, events *log.Logger) error {
	first := nodes[0]
	events.Printf("Starting one node in %s ...", first.dir)
	if err := startNodes(ctx, nodes[:1]); err != nil {
		return err
	}
	thresholds := fmt.Sprintf("ALTER CLUSTER SET (split_load = %d, auto_split_delay = 0)", cfg.Rate/MinGrowthRate)
	err := loadData(ctx, first, loadTracker, func(ctx context.Context, conn *pgx.Conn) error {
		_, err := conn.Exec(ctx, thresholds)
		return err
	})
	if err != nil {
		return err
	}
	events.Printf(`%sA task tracker serves %d companies with %d requests per second. It was written for one server:
it has no placement options, and it never retries. So that this light load counts as heavy, the demo ran
  %s;

Open the console, and then press Enter to add %d nodes.`, addresses(first), trackerCompanies, cfg.Rate, thresholds, len(nodes)-1)

	app, ticks := new(tracker), time.Tick(time.Second/time.Duration(cfg.Rate))
	serve := func(n *node) {
		running.Go(func() { n.supervise(ctx, cfg.RestartAfter, events) })
		running.Go(func() { app.runClient(ctx, n, ticks, events) })
	}
	serve(first)
	if err := awaitLine(ctx, cfg.Input); err != nil {
		return err
	}
	for _, n := range nodes[1:] {
		if err := startNodes(ctx, []*node{n}); err != nil {
			return err
		}
		events.Printf("%s  %s has joined, and takes requests on port %d", clock(), n.name, n.sqlPort)
		serve(n)
	}
	watchGrowth(ctx, nodes, app, events)
	return nil
}

// awaitLine waits for a line or the end of the input. A read cannot be canceled, so it may outlive the call.
func awaitLine(ctx context.Context, input io.Reader) error {
	read := make(chan struct{})
	go func() {
		bufio.NewScanner(input).Scan()
		close(read)
	}()
	select {
	case <-read:
	case <-ctx.Done():
	}
	return ctx.Err()
}

// growthState describes the current placement of the task tracker.
type growthState struct {
	spreadTables, reason string         // empty until the server has spread tables
	companies            map[string]int // by the leader of their partition
	partitions           int
	settled              bool
}

func readGrowthState(ctx context.Context, s *session) (state growthState, err error) {
	conn, err := s.connection(ctx)
	if err != nil {
		return state, err
	}
	err = conn.QueryRow(ctx, `SELECT spread.*, led.*, current_partitions, settled FROM ssmr.cluster,
		(SELECT coalesce(string_agg(name, ', ' ORDER BY name), ''), coalesce(max(options ->> 'spread_reason'), '') AS reason
			FROM ssmr.tables WHERE options ? 'spread_reason') spread,
		(SELECT jsonb_object_agg(leader, n)
			FROM (SELECT leader, count(*) AS n FROM company c JOIN ssmr.partitions p ON p.partition = c._partition GROUP BY leader) l) led`).
		Scan(&state.spreadTables, &state.reason, &state.companies, &state.partitions, &state.settled)
	return state, err
}

// watchGrowth prints the cluster's progress until every node leads some companies, or ctx ends.
func watchGrowth(ctx context.Context, nodes []*node, app *tracker, events *log.Logger) {
	s := session{node: nodes[0], user: superuser}
	defer s.close(ctx)
	columns := func(value func(*node) any) (text string) {
		for _, n := range nodes {
			text += fmt.Sprintf("%5v", value(n))
		}
		return text
	}
	events.Printf("\nFrom here on, the demo only watches. The table shows how many companies each node leads.\n\n%8s%s  partitions  requests  errors",
		"", columns(func(n *node) any { return n.name }))
	for lastRow, lastReason := "", ""; ctx.Err() == nil; backoff.Sleep(ctx, watchInterval) {
		state, err := readGrowthState(ctx, &s)
		if err != nil { // the node is down, or a partition has no leader
			continue
		}
		if state.reason != lastReason && state.reason != "" {
			const indent = "\n          "
			events.Printf("%s  The server has spread the tables %s.%s", clock(), state.spreadTables, indent+strings.ReplaceAll(state.reason, ". ", "."+indent))
		}
		row := columns(func(n *node) any { return state.companies[n.name] }) + fmt.Sprintf("%12d", state.partitions)
		if row != lastRow {
			events.Printf("%s%s%10d%8d", clock(), row, app.requests.Load(), app.failures.Load())
		}
		lastRow, lastReason = row, state.reason
		if state.settled && !slices.ContainsFunc(nodes, func(n *node) bool { return state.companies[n.name] == 0 }) {
			events.Printf(`
The companies are on all %d nodes. The application has sent %d requests, and got %d errors.
To see the placement that the server chose, open the console's Placement view, or run
  SELECT name, options - 'spread_reason' AS options FROM ssmr.tables;

Press Ctrl-C to stop the demo and delete its data.`, len(nodes), app.requests.Load(), app.failures.Load())
			return
		}
	}
}
