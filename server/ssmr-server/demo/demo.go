package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"sync"
	"text/tabwriter"
	"time"

	"github.com/jackc/pgx/v5"
)

// Config configures a demo.
type Config struct {
	// Command is the program and the arguments that run a node. Run appends the path of the node's configuration
	// file. The node must write to its standard output when it serves clients, and not earlier.
	Command []string
	// Environ is the environment of the nodes. Run removes the SSMR_ variables from it.
	Environ []string
	// Port and HTTPPort are the first ports to try for PostgreSQL clients and for HTTP. Ports in use are skipped.
	Port, HTTPPort int
	// Rate is the number of requests per second. If it is 0, the demo sends no traffic.
	Rate int
	// RestartAfter is how long a node stays down after its process has exited.
	RestartAfter time.Duration
	// Grow selects the demo that starts with one node. It adds five more after a line or the end of Input.
	Grow  bool
	Input io.Reader
}

// dirPrefix starts the name of every demo's temporary directory.
const dirPrefix = "ssmr-demo-"

// Run runs a demo until ctx ends, and prints instructions and events to out. It stops all nodes and removes their
// data before it returns. The end of ctx is not an error, even during startup.
func Run(ctx context.Context, cfg Config, out io.Writer) (err error) {
	dir, err := os.MkdirTemp("", dirPrefix)
	if err != nil {
		return fmt.Errorf("could not create the demo's directory: %w", err)
	}
	events := log.New(out, "", 0) // serializes the output of several goroutines
	defer func() {
		if ctx.Err() != nil {
			err = nil
		}
		if removeErr := os.RemoveAll(dir); removeErr != nil {
			err = errors.Join(err, removeErr)
			return
		}
		events.Printf("\nStopped the nodes and removed %s.", dir)
	}()
	return runIn(ctx, dir, cfg, events)
}

// runIn runs the demo in dir. All processes have exited when it returns.
func runIn(ctx context.Context, dir string, cfg Config, events *log.Logger) error {
	nodes, err := configureNodes(dir, cfg)
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer func() {
		stop()
		running.Wait()
		for _, n := range nodes {
			n.kill()
		}
	}()
	run := runShops
	if cfg.Grow {
		run = runGrowth
	}
	if err := run(ctx, cfg, nodes, &running, events); err != nil {
		return err
	}
	<-ctx.Done()
	return nil
}

// runShops starts all nodes, the shops and the help desk. The goroutines that it adds to running end with ctx.
func runShops(ctx context.Context, cfg Config, nodes []*node, running *sync.WaitGroup, events *log.Logger) error {
	events.Printf("Starting %d nodes in %s ...", len(nodes), nodes[0].dir)
	if err := startNodes(ctx, nodes); err != nil {
		return err
	}
	events.Printf("Loading %d online shops and a help desk ...", len(tenants))
	if err := loadData(ctx, nodes[0], loadShops, loadHelpdesk); err != nil {
		return err
	}
	events.Print(instructions(cfg, nodes))
	for _, n := range nodes {
		running.Go(func() { n.supervise(ctx, cfg.RestartAfter, events) })
	}
	if cfg.Rate > 0 {
		running.Go(func() { sendTraffic(ctx, nodes, cfg.Rate, events) })
	}
	return nil
}

// loadData runs the steps as the superuser.
func loadData(ctx context.Context, n *node, steps ...func(context.Context, *pgx.Conn) error) error {
	conn, err := connect(ctx, n, superuser)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	for _, step := range steps {
		if err := step(ctx, conn); err != nil {
			return fmt.Errorf("could not load the sample data: %w", err)
		}
	}
	return nil
}

// addresses returns the paragraph that tells the user how to reach a node.
func addresses(n *node) string {
	return fmt.Sprintf("\n  console  http://%s/\n  connect  psql %q\n\n", loopback(n.httpPort), n.dsn(superuser))
}

// instructions returns the text that tells the user how to connect and what to try.
func instructions(cfg Config, nodes []*node) string {
	first, last := nodes[0], nodes[len(nodes)-1]
	var b strings.Builder
	b.WriteString(addresses(first))
	table := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "  node\tSQL port\tHTTP port\tprocess\tlog")
	for _, n := range nodes {
		fmt.Fprintf(table, "  %s\t%d\t%d\t%d\t%s\n", n.name, n.sqlPort, n.httpPort, n.process.pid(), n.logFile())
	}
	_ = table.Flush() // writing to a strings.Builder cannot fail
	fmt.Fprintf(&b, `
Two applications share %[1]d requests per second. Each online shop is a tenant, whose rows form one
placement group. The help desk has an ORM's schema, and its rows are spread by hash.

  1. Find the busiest tenants, in the console or in psql. The top three share partition %[2]d.
       SELECT key, partition, commands_per_second FROM ssmr.groups ORDER BY 3 DESC LIMIT 5;
  2. Move one of them while it takes orders.
       MOVE GROUP tenants WHERE tenant = '%[3]s' TO PARTITION %[4]d;
  3. See why the help desk's transactions cross partitions, and ask what to do about it.
       SELECT left(query, 50), table_name, cause, name, crossings FROM ssmr.crossings LIMIT 5;
       SHOW PLACEMENT ADVICE;
  4. Apply the advice, and watch the console's Locality view.
       APPLY PLACEMENT ADVICE;
  5. Find the tenant that reads the most rows, and limit it. The console's Tenants view shows its delay.
       SELECT key, bytes, rows_read, total_delay_time, rate_limit FROM ssmr.groups ORDER BY 3 DESC LIMIT 5;
       LIMIT GROUP tenants WHERE tenant = '%[7]s' SET (rate_limit = 1000);
  6. Kill a node from another shell. Orders keep arriving, and the node restarts after %[5]s.
       kill -9 %[6]d

To watch one node grow to six instead, run the demo with --grow.
Press Ctrl-C to stop the demo and delete its data.`,
		cfg.Rate, hotPartition, tenants[0], partitions, cfg.RestartAfter, last.process.pid(), noisyTenant)
	return b.String()
}
