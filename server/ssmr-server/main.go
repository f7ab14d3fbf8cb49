// Command ssmr-server runs an ssmr node and provides the administration commands.
//
// After changing a command or a flag, regenerate docs/reference/commands.md:
//
//	go test ./server/ssmr-server -run TestCommandsReference -rewrite
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"runtime/debug"
	"strings"
	"syscall"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/resource/machine"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
	"github.com/ssmr/ssmr/server"
	"github.com/ssmr/ssmr/server/cluster/clocksync"
	"github.com/ssmr/ssmr/server/durability/datadir"
	"github.com/ssmr/ssmr/server/node/limits"
)

// Exit codes other than 0.
const (
	exitFailure = 1  // the command failed
	exitUsage   = 2  // the command line is invalid; the Go runtime also exits so after a crash
	exitRestart = 75 // the process must be restarted (EX_TEMPFAIL); main tries to do so itself
	exitConfig  = 78 // a setting is invalid (EX_CONFIG), so a supervisor should not restart the node
)

func main() {
	if len(os.Args) == 1 || strings.HasPrefix(os.Args[1], "-") { // no subcommand, so run a node
		go shareProcessors(context.Background())
	}
	code := run(os.Args[1:], os.Environ(), os.Stdout, os.Stderr)
	if code == exitRestart {
		// Restart by executing the program again. A failed store cannot be closed, so only a new process image
		// releases its files and goroutines.
		program, err := os.Executable()
		if err == nil {
			err = syscall.Exec(program, os.Args, os.Environ())
		}
		fmt.Fprintln(os.Stderr, "ssmr-server: could not restart; start the node again:", err)
	}
	os.Exit(code)
}

// run executes a command line, without the program name, and returns the exit code.
func run(args, environ []string, stdout, stderr io.Writer) int {
	root := newRootCommand(environ, stdout, stderr)
	root.SetArgs(expandSingleDashFlags(root, args))
	err := root.Execute()
	switch {
	case err == nil:
		return 0
	case errors.Is(err, datadir.ErrRestart):
		return exitRestart
	case errors.Is(err, errAlreadyReported):
		return exitFailure
	}
	fmt.Fprintln(stderr, "ssmr-server:", err)
	switch {
	case errors.As(err, new(usageError)):
		return exitUsage
	case errors.As(err, new(configError)):
		return exitConfig
	}
	return exitFailure
}

// serve runs a node until it fails or the process receives SIGTERM or SIGINT. A second signal
// terminates the process immediately.
func serve(cfg *configs.Config, stdout, stderr io.Writer) error {
	log := server.NewLogger(stderr, cfg.Log)
	limitHeap(cfg)
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	defer signal.Stop(signals)
	signal.Ignore(syscall.SIGHUP) // operators of PostgreSQL send it to reload, and do not expect a stop

	stop := make(chan struct{})
	go func() {
		received := <-signals
		log.Info("received a signal", "signal", received.String())
		close(stop)
		<-signals
		os.Exit(exitFailure)
	}()
	env := server.Environment{ClockSkew: clocksync.SkewFromEnvironment(), CrashPoints: crashpoint.FromEnvironment()}
	env.CPUTime = machine.CPUTime
	env.Cores = func() float64 { return machine.Cores(os.DirFS("/")) }
	return server.Run(context.Background(), server.Config{Config: *cfg, Logger: log, Env: env}, stop, func(node *server.Node) {
		if cfg.Log.Format == "text" {
			fmt.Fprint(stdout, node.Greeting())
		} else {
			node.LogGreeting()
		}
	})
}

// gcPercent is the default for GOGC. The live heap is usually much smaller than limits.memory,
// and with Go's default of 100, garbage collection takes a tenth of the time of a transaction.
const gcPercent = 200

// limitHeap configures the garbage collector to run rarely until the heap approaches
// limits.memory. GOGC and a lower GOMEMLIMIT in the environment take precedence.
//
// It also disables allocation profiling unless profiles are served. The profiler keeps every
// stack trace that it has seen, and clients can cause an unbounded number of distinct traces.
func limitHeap(cfg *configs.Config) {
	if cfg.DebugListen == "" {
		runtime.MemProfileRate = 0
	}
	if limit := limits.HeapBytes(cfg); limit < debug.SetMemoryLimit(-1) {
		debug.SetMemoryLimit(limit)
	}
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
}
