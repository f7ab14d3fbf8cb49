package main

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ssmr/ssmr/plugins/scaffold"
	"github.com/ssmr/ssmr/plugins/simulate"
	"github.com/ssmr/ssmr/plugins/verify"
)

func newPluginCommand() *cobra.Command {
	return asParent(&cobra.Command{
		Use:   "plugin",
		Short: "Create, verify and simulate placement plugins",
		Long: `Create, verify and simulate placement plugins. A placement plugin is an executable that
decides in which partition each object is stored. These commands need no running server.`,
	}, newPluginInitCommand(), newPluginVerifyCommand(), newPluginSimulateCommand())
}

func newPluginInitCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "init DIRECTORY",
		Short: "Create a Go module with a working plugin",
		Long: `Create a Go module that contains a working placement plugin and its tests.
DIRECTORY must be empty or not exist.`,
		Example: "ssmr-server plugin init shop",
		Args:    oneArgument("the directory of the new plugin"),
	}
	var cfg scaffold.Config
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringVar(&cfg.Name, "name", "", "`name` of the placement policy; defaults to the name of the directory")
	flags.StringVar(&cfg.Module, "module", "", "`path` of the Go module; defaults to example.com/NAME-policy")
	checkout := flags.String("ssmr", "", "`directory` of an ssmr checkout to build against; by default, the module gets a copy of the SDK")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		cfg.Dir = args[0]
		if *checkout != "" {
			if cfg.Source, err = scaffold.Checkout(*checkout); err != nil {
				return err
			}
		}
		ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt)
		defer stop()
		result, err := scaffold.Write(ctx, cfg)
		if err != nil {
			return err
		}
		fmt.Fprintf(cmd.OutOrStdout(), `Created placement policy %s in %s: %s
It uses the ssmr SDK in %s. Next steps:

  cd %[2]s
  go test ./...
  go build -o %[5]s .
  ssmr-server plugin verify ./%[5]s
`, result.Name, cfg.Dir, strings.Join(result.Files, ", "), result.Source.ReplaceDir(), result.Program)
		return nil
	}
	return cmd
}

func newPluginVerifyCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "verify EXECUTABLE",
		Short: "Check that a plugin follows the protocol",
		Long: `Start a plugin, call it as a server would, and check its answers.
The default test table has the columns id, country, tenant and amount. It is grouped by tenant
if the plugin needs placement groups or rebalances them. The exit code is 1 if a check fails.`,
		Example: "ssmr-server plugin verify ./shop-policy --table-option shop.column=tenant",
		Args:    oneArgument("the path of a plugin"),
	}
	cfg := verify.Config{Options: optionsFlag{}, TableOptions: optionsFlag{}}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.Var(optionsFlag(cfg.Options), "option", "policy option, as in CREATE PLACEMENT POLICY; may be repeated")
	flags.Var(optionsFlag(cfg.TableOptions), "table-option", "placement option of the test table, as in CREATE TABLE; may be repeated")
	columns := flags.String("columns", "", "`columns` of the test table, as in \"id bigint, tenant text\"")
	key := flags.String("key", "", "primary key `columns` of the test table; defaults to the first column")
	group := flags.String("group", "", "`columns` that define placement groups, like the table option placement.group")
	logger := addPluginProcessFlags(cmd, &cfg.Deadline, &cfg.PlainText, &cfg.Env)
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		cfg.Program, cfg.Logger = args[0], logger()
		if *columns != "" || *key != "" || *group != "" {
			if cfg.Table, err = verify.ParseTable(*columns, *key, *group); err != nil {
				return err
			}
		}
		ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt)
		defer stop()
		report, err := verify.Run(ctx, cfg)
		if err != nil {
			return err
		}
		report.Print(cmd.OutOrStdout())
		if !report.OK() {
			return errAlreadyReported
		}
		return nil
	}
	return cmd
}

func newPluginSimulateCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "simulate --trace FILE POLICY",
		Short: "Replay a recorded workload with a placement policy",
		Long: `Replay a recorded workload with a placement policy, and compare the result with a baseline.
POLICY is the path of a plugin or the name of a built-in policy.
To record a workload, start the server with --trace-file.`,
		Example: "ssmr-server plugin simulate --trace n1.trace ./shop-policy --against hash",
		Args:    oneArgument("the path of a plugin or the name of a built-in policy"),
	}
	cfg := simulate.Config{Labels: labelsFlag{}, Candidate: simulate.PolicyChoice{Options: optionsFlag{}, TableOptions: optionsFlag{}}}
	baseline := simulate.PolicyChoice{Options: optionsFlag{}, TableOptions: optionsFlag{}}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringArrayVar(&cfg.Traces, "trace", nil, "trace `file` to replay (required); repeat the flag to merge the traces of several nodes")
	flags.IntVar(&cfg.Partitions, "partitions", 0, "number of partitions; defaults to the recorded number")
	flags.Var(labelsFlag(cfg.Labels), "label", "partition label to add to the recorded labels; may be repeated")
	flags.StringArrayVar(&cfg.Tables, "table", nil, "`name` of a table to place; may be repeated; defaults to all tables that the policies accept")
	flags.Var(optionsFlag(cfg.Candidate.Options), "option", "policy option, as in CREATE PLACEMENT POLICY; may be repeated")
	flags.Var(optionsFlag(cfg.Candidate.TableOptions), "table-option", "placement option of the tables, as in CREATE TABLE; table:name=value applies to one table; may be repeated")
	flags.StringVar(&baseline.Policy, "against", "", "baseline `policy`, either a plugin or a built-in policy; defaults to the recorded placement")
	flags.Var(optionsFlag(baseline.Options), "against-option", "like --option, for the baseline policy")
	flags.Var(optionsFlag(baseline.TableOptions), "against-table-option", "like --table-option, for the baseline policy")
	asJSON := flags.Bool("json", false, "print the report as JSON")
	logger := addPluginProcessFlags(cmd, &cfg.Deadline, &cfg.Candidate.PlainText, &cfg.Env)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(cfg.Traces) == 0 {
			return usageErrorf(cmd, "missing flag --trace")
		}
		cfg.Candidate.Policy, cfg.Logger = args[0], logger()
		if baseline.Policy != "" {
			baseline.PlainText = cfg.Candidate.PlainText
			cfg.Baseline = &baseline
		}
		ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt)
		defer stop()
		report, err := simulate.Run(ctx, cfg)
		if err != nil {
			return err
		}
		if *asJSON {
			return report.WriteJSON(cmd.OutOrStdout())
		}
		report.Print(cmd.OutOrStdout())
		return nil
	}
	return cmd
}

// addPluginProcessFlags defines the flags that control how a plugin process is run. Call the returned function after
// the flags are parsed. It returns the logger for the plugin's output, or nil if the output should be discarded.
func addPluginProcessFlags(cmd *cobra.Command, deadline *time.Duration, plainText *bool, env *[]string) (logger func() *slog.Logger) {
	flags := cmd.Flags()
	flags.DurationVar(deadline, "deadline", 50*time.Millisecond, "timeout of one call to a plugin")
	flags.BoolVar(plainText, "plain-text", false, "connect to plugins without mutual TLS")
	flags.StringArrayVar(env, "env", nil, "`name` of an environment variable to pass on to plugins; may be repeated")
	verbose := flags.BoolP("verbose", "v", false, "print the log output of plugins")
	return func() *slog.Logger {
		if !*verbose {
			return nil
		}
		return slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), nil))
	}
}

// optionsFlag is a repeatable flag of the form name=value. Unlike pflag's map flag, it does not
// split values at commas.
type optionsFlag map[string]string

func (optionsFlag) String() string { return "" }
func (optionsFlag) Type() string   { return "name=value" }

func (o optionsFlag) Set(s string) error {
	name, value, ok := strings.Cut(s, "=")
	if !ok || name == "" {
		return errors.New("expected name=value")
	}
	o[name] = value
	return nil
}

// labelsFlag is a repeatable flag of the form partition:name=value.
type labelsFlag map[uint32]map[string]string

func (labelsFlag) String() string { return "" }
func (labelsFlag) Type() string   { return "partition:name=value" }

func (l labelsFlag) Set(s string) error {
	number, label, _ := strings.Cut(s, ":")
	n, err := strconv.ParseUint(number, 10, 32)
	if err != nil {
		return errors.New("expected partition:name=value")
	}
	if l[uint32(n)] == nil {
		l[uint32(n)] = optionsFlag{}
	}
	return optionsFlag(l[uint32(n)]).Set(label)
}
