package main

import (
	"math"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/server/ssmr-server/demo"
)

const maxDemoRate = 100_000

func newDemoCommand(environ []string) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Run a temporary cluster with sample data and traffic",
		Long: `Start three nodes in a temporary directory, load two small multi-tenant applications and send
them light traffic. The command prints the console's URL, a psql command and things to try.
Ctrl-C stops the nodes and deletes their data.

With --grow, start one node with an application that has no placement options, and add five
nodes when you press Enter. The server then spreads the application's tenants by itself.

The nodes listen on loopback only and trust all local clients. They skip ports that are in
use, and ignore the SSMR_ environment variables.`,
		Args:              noArguments,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	cfg := demo.Config{Environ: environ}
	cmd.Flags().BoolVar(&cfg.Grow, "grow", false, "grow from one node to six under a running application")
	cmd.Flags().IntVar(&cfg.Port, "port", 5433, "first `port` to try for PostgreSQL clients")
	cmd.Flags().IntVar(&cfg.HTTPPort, "http-port", 8433, "first `port` to try for the console")
	cmd.Flags().IntVar(&cfg.Rate, "rate", 100, "requests per second; 0 disables the traffic")
	cmd.Flags().DurationVar(&cfg.RestartAfter, "restart-after", 30*time.Second, "how long a node stays down after you kill it")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		switch {
		case min(cfg.Port, cfg.HTTPPort) < 1 || max(cfg.Port, cfg.HTTPPort) > math.MaxUint16:
			return usageErrorf(cmd, "--port and --http-port must be from 1 to %d", math.MaxUint16)
		case cfg.Rate < 0 || cfg.Rate > maxDemoRate:
			return usageErrorf(cmd, "--rate must be from 0 to %d", maxDemoRate)
		case cfg.Grow && cfg.Rate < demo.MinGrowthRate:
			return usageErrorf(cmd, "--rate must be at least %d with --grow", demo.MinGrowthRate)
		case cfg.RestartAfter < time.Second:
			return usageErrorf(cmd, "--restart-after must be at least 1s")
		}
		program, err := os.Executable()
		if err != nil {
			return err
		}
		cfg.Command, cfg.Input = []string{program, "demo", "node"}, cmd.InOrStdin()
		ctx, stop := signal.NotifyContext(cmd.Context(), syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP)
		defer stop()
		return demo.Run(ctx, cfg, cmd.OutOrStdout())
	}
	cmd.AddCommand(newDemoNodeCommand())
	return cmd
}

// newDemoNodeCommand returns the command with which the demo starts its nodes.
func newDemoNodeCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "node FILE",
		Short:  "Run a node that exits with the demo",
		Hidden: true,
		Args:   oneArgument("the configuration file"),
		RunE: func(cmd *cobra.Command, args []string) error {
			file := args[0]
			if err := demo.CheckConfigFile(file); err != nil {
				return usageError{err}
			}
			cfg, err := configs.Load([]string{"--config", file}, nil)
			if err != nil {
				return usageError{err}
			}
			// If the demo has died, printing the banner must not end the process before it has removed the data.
			signal.Ignore(syscall.SIGPIPE)
			go func() {
				demo.AwaitParentExit(cmd.InOrStdin(), file)
				os.Exit(exitFailure)
			}()
			return serve(cfg, cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
}
