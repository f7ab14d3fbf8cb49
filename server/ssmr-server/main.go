// Command ssmr-server runs an ssmr node.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"runtime"
	"runtime/debug"
	"strings"
	"syscall"
	"time"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/server"
)

const usage = `ssmr-server runs a node of ssmr, an object database that speaks the PostgreSQL protocol.

  ssmr-server [flags]           run; without flags: one node, four partitions, data in ./ssmr-data
  ssmr-server config [flags]    print the effective configuration as YAML
  ssmr-server version           print the version
  ssmr-server plugin            tools for authors of placement policies
  ssmr-server cert              certificates for nodes and users
  ssmr-server replace <node>    put an empty node in the place of one whose disk is lost
  ssmr-server accept-data-loss  salvage the readable data of a damaged node; see ssmr-server accept-data-loss --help
  ssmr-server quarantine        log entries that this node does not execute any more, as they ended it twice
  ssmr-server quarantine retry  have it try them again at its next start, after an upgrade

Each flag is also an environment variable (--data-dir is SSMR_DATA_DIR) and a key
of the YAML file that --config names (limits: {connections: ...} is
--limits-connections). Flags go before the environment, and that before the file.

`

const acceptDataLossUsage = `Usage: ssmr-server accept-data-loss [flags]

Lets a node with damaged or outdated data start again. Acknowledged writes may be lost.
Use it only if the node's log or error message names it: a single damaged node in a
cluster of three or more repairs itself, and a backup may contain more data.

Stop the node first, and give the flags or the --config file that it runs with.
The command copies the readable data into new stores and prints what is lost. It needs
free space for that copy. The old files are kept in the subdirectory saved-<time>.

See "A disk is damaged" in docs/operations.md.
`

func main() {
	if len(os.Args) == 1 || strings.HasPrefix(os.Args[1], "-") { // it is to serve
		keepMonitorAwake()
		go shareProcessors(context.Background())
	}
	code := run(os.Args[1:], os.Environ(), os.Stdout, os.Stderr)
	if code == exitRestart {
		// A failed store cannot be closed, so only a new process image releases its files and goroutines.
		program, err := os.Executable()
		if err == nil {
			err = syscall.Exec(program, os.Args, os.Environ())
		}
		fmt.Fprintln(os.Stderr, "ssmr-server: could not restart; start the node again:", err)
	}
	os.Exit(code)
}

// exitRestart is the exit code with which run asks for a restart of the process (EX_TEMPFAIL).
const exitRestart = 75

// run is main with its surroundings handed in; it returns the exit code.
func run(args, environ []string, stdout, stderr io.Writer) int {
	command := ""
	if len(args) > 0 && len(args[0]) > 0 && args[0][0] != '-' {
		command, args = args[0], args[1:]
	}
	switch command {
	case "version":
		fmt.Fprintln(stdout, "ssmr-server", server.Version())
		return 0
	case "help":
		printUsage(stdout)
		return 0
	case "plugin":
		return runPlugin(args, stdout, stderr)
	case "cert":
		return runCert(args, stdout, stderr)
	case "", "config", "quarantine", "replace", "accept-data-loss":
	default:
		fmt.Fprintf(stderr, "ssmr-server: unknown command %q; see ssmr-server help\n", command)
		return 2
	}
	retry := command == "quarantine" && len(args) > 0 && args[0] == "retry"
	if retry {
		args = args[1:]
	}
	replaced := ""
	if command == "replace" {
		if len(args) == 0 || args[0] == "" || args[0][0] == '-' {
			fmt.Fprintln(stderr, "ssmr-server: replace needs the name of a node; see ssmr-server help")
			return 2
		}
		replaced, args = args[0], args[1:]
	}
	cfg, err := configs.Load(args, environ)
	switch {
	case errors.Is(err, configs.ErrHelp) && command == "accept-data-loss":
		fmt.Fprint(stdout, acceptDataLossUsage)
		return 0
	case errors.Is(err, configs.ErrHelp):
		printUsage(stdout)
		return 0
	case err != nil:
		fmt.Fprintln(stderr, "ssmr-server:", err)
		return 2
	case command == "config":
		if err := cfg.Write(stdout); err != nil {
			fmt.Fprintln(stderr, "ssmr-server:", err)
			return 1
		}
		return 0
	case command == "quarantine":
		if err := server.Quarantine(cfg, retry, stdout); err != nil {
			fmt.Fprintln(stderr, "ssmr-server:", err)
			return 1
		}
		return 0
	case command == "accept-data-loss":
		if err := server.AcceptDataLoss(cfg, stdout); err != nil {
			fmt.Fprintln(stderr, "ssmr-server:", err)
			return 1
		}
		return 0
	case command == "replace":
		ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
		defer stop()
		if err := server.Replace(ctx, cfg, object.NodeID(replaced), stdout); err != nil {
			fmt.Fprintln(stderr, "ssmr-server:", err)
			return 1
		}
		return 0
	}
	if err := serve(cfg, stdout, stderr); errors.Is(err, server.ErrRestart) {
		return exitRestart
	} else if err != nil {
		fmt.Fprintln(stderr, "ssmr-server:", err)
		return 1
	}
	return 0
}

func printUsage(w io.Writer) {
	fmt.Fprint(w, usage)
	configs.Usage(w)
}

// serve runs a node until SIGTERM or SIGINT, or until the node fails. A second
// signal ends the process at once.
func serve(cfg *configs.Config, stdout, stderr io.Writer) error {
	log := server.NewLogger(stderr, cfg.Log)
	limitHeap(cfg)
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	defer signal.Stop(signals)

	starting, cancel := context.WithCancel(context.Background())
	defer cancel()
	interrupted := make(chan struct{})
	ready := make(chan struct{})
	go func() {
		select {
		case <-signals:
			close(interrupted)
			cancel()
		case <-ready:
		}
	}()
	node, err := server.Start(starting, server.Config{Config: *cfg, Logger: log})
	close(ready)
	if err != nil {
		select {
		case <-interrupted:
			return nil
		default:
			return err
		}
	}
	if cfg.Log.Format == "text" {
		fmt.Fprint(stdout, node.Greeting())
	} else {
		node.LogGreeting()
	}
	select {
	case s := <-signals:
		log.Info("stopping", "signal", s.String(), "grace", cfg.Timing.Drain.String())
	case <-interrupted:
		log.Info("stopping", "grace", cfg.Timing.Drain.String())
	case err := <-node.Failed():
		shutdown(node, time.Second, log)
		if len(signals) > 0 && errors.Is(err, server.ErrRestart) {
			return nil // the operator has asked the node to stop meanwhile
		}
		return err
	}
	go func() {
		<-signals
		os.Exit(1)
	}()
	shutdown(node, cfg.Timing.Drain, log)
	return nil
}

// garbagePercent is GOGC: what the server keeps on the heap is small beside limits.memory as a rule, and to go through it
// for each few transactions would take a tenth of their time.
const garbagePercent = 200

// hugeBytes is the most of the heap that has huge pages. Nor is that more than half of the heap's limit: the system may fill up
// again what the runtime has given back of huge pages, and near the limit the first half is in use anyway.
const hugeBytes = 512 << 20

// limitHeap has the garbage collector work seldom, and harder near limits.memory. GOGC and a smaller GOMEMLIMIT
// stand. Allocations are profiled only where profiles are served: the runtime never forgets a stack that it has seen, and
// clients can make any number of different ones.
func limitHeap(cfg *configs.Config) {
	if cfg.DebugListen == "" {
		runtime.MemProfileRate = 0
	}
	if limit := server.HeapBytes(cfg); limit < debug.SetMemoryLimit(-1) {
		debug.SetMemoryLimit(limit)
	}
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(garbagePercent)
	}
	adviseHugePages(min(debug.SetMemoryLimit(-1)/2, hugeBytes))
}

func shutdown(node *server.Node, grace time.Duration, log *slog.Logger) {
	ctx, cancel := context.WithTimeout(context.Background(), grace)
	defer cancel()
	if err := node.Shutdown(ctx); err != nil && !errors.Is(err, context.DeadlineExceeded) {
		log.Warn("stopping met an error", "error", err)
	}
	log.Info("stopped")
}
