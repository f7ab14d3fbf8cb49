package main

import (
	"errors"
	"fmt"
	"io"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/server/cluster/formation"
	"github.com/ssmr/ssmr/server/node/version"
	"github.com/ssmr/ssmr/server/ssmr-server/recovery"
)

// newRootCommand returns the command tree. environ is the environment that settings are read from.
func newRootCommand(environ []string, stdout, stderr io.Writer) *cobra.Command {
	root := &cobra.Command{
		Use:   "ssmr-server",
		Short: "Run a node",
		Long: `Run a node of ssmr, a distributed database that speaks the PostgreSQL protocol.
Without flags, this starts a single node that stores its data in ./ssmr-data.

Every setting can also be given as an environment variable or in a YAML file. For example,
--log-level is SSMR_LOG_LEVEL in the environment and "log: {level: ...}" in the file.
Flags override the environment, which overrides the file.`,
		Example: `ssmr-server --data-dir /var/lib/ssmr
ssmr-server --config configs/cluster-n1.yaml`,
		Args:          noSubcommand,
		SilenceErrors: true, // run prints them
		SilenceUsage:  true,
	}
	withSettings(root, environ, func(cfg *configs.Config, _ []string) error {
		return serve(cfg, stdout, stderr)
	})
	runNode := root.RunE
	version := root.Flags().Bool("version", false, "print the version and exit")
	root.RunE = func(cmd *cobra.Command, args []string) error {
		if *version {
			return printVersion(cmd, args)
		}
		return runNode(cmd, args)
	}
	root.SetOut(stdout)
	root.SetErr(stderr)
	root.SetHelpFunc(printHelp)
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return usageError{configs.SuggestFlag(cmd.Flags(), err)}
	})
	root.AddCommand(
		newAcceptDataLossCommand(environ),
		newBackupCommand(environ),
		newCertCommand(),
		newConfigCommand(environ),
		newDemoCommand(environ),
		newMigrateCommand(environ),
		newNodeCommand(environ),
		newPluginCommand(),
		newQuarantineCommand(environ),
		newRecoverCommand(environ),
		newReplaceCommand(environ),
		newRestoreCommand(environ),
		newUpgradeCommand(environ),
		&cobra.Command{Use: "version", Short: "Print the version", Args: noArguments, RunE: printVersion},
	)
	addCompletionCommand(root)
	return root
}

// addCompletionCommand adds cobra's "completion" command and gives it our help text and exit codes.
func addCompletionCommand(root *cobra.Command) {
	root.InitDefaultCompletionCmd()
	cmd, _, _ := root.Find([]string{"completion"})
	cmd.Short = "Print a shell completion script"
	cmd.Long = `Print a completion script for bash, fish, powershell or zsh.
The help of each subcommand explains how to install the script.`
	cmd.Example = "source <(ssmr-server completion bash)"
	asParent(cmd)
}

func printVersion(cmd *cobra.Command, _ []string) error {
	_, err := fmt.Fprintln(cmd.OutOrStdout(), "ssmr-server", version.String())
	return err
}

func newConfigCommand(environ []string) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "config",
		Short: "Print the effective configuration as YAML",
		Long: `Print the configuration that results from the flags, the environment and the file.
The output is a valid configuration file. No node is started.`,
		Example: "ssmr-server config --partitions 8 > ssmr.yaml",
		Args:    noArguments,
	}
	withSettings(cmd, environ, func(cfg *configs.Config, _ []string) error {
		return cfg.Write(cmd.OutOrStdout())
	})
	return cmd
}

func newReplaceCommand(environ []string) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "replace NODE",
		Short: "Replace a node whose data directory is lost",
		Long: `Replace a node whose data directory is permanently lost.

First start NODE with an empty data directory. Then run this command with the configuration
of any node. It waits until the new node has copied all data. If the command is interrupted,
the cluster continues the replacement, and you can safely run the command again.

A majority of the nodes must be running. If it is lost, see "ssmr-server help recover".`,
		Example: "ssmr-server replace n3 --config ssmr.yaml",
		Args:    oneArgument("the name of a node"),
	}
	withSettings(cmd, environ, func(cfg *configs.Config, args []string) error {
		ctx, stop := signal.NotifyContext(cmd.Context(), syscall.SIGTERM, syscall.SIGINT)
		defer stop()
		return formation.Replace(ctx, cfg, object.NodeID(args[0]), cmd.OutOrStdout())
	})
	showOnlySettings(cmd, "node", "join", "cluster-name", "cluster-nodes", "cluster-listen", "cluster-advertise", "tls-dir", "tls-ca", "tls-certificate", "tls-key")
	return cmd
}

func newAcceptDataLossCommand(environ []string) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "accept-data-loss",
		Short: "Salvage the readable data of a damaged node",
		Long: `Let a node with damaged or outdated data start again. Acknowledged writes may be lost.
Use this command only if the node's log or error message tells you to. A single damaged node
in a cluster of three or more repairs itself, and a backup may contain more data.
If the data directories of most nodes are gone, see "ssmr-server help recover".

Stop the node first, and pass the flags or the --config file that it runs with.
The command copies the readable data into new stores and prints what is lost. It needs
free space for that copy. The old files are kept in the subdirectory saved-TIME.

See "A disk is damaged" in docs/guides/operations.md.`,
		Example: "ssmr-server accept-data-loss --config ssmr.yaml",
		Args:    noArguments,
	}
	withSettings(cmd, environ, func(cfg *configs.Config, _ []string) error {
		return recovery.AcceptDataLoss(cfg, cmd.OutOrStdout())
	})
	showOnlySettings(cmd, "node", "data-dir", "cluster-name", "cluster-nodes")
	return cmd
}

func newQuarantineCommand(environ []string) *cobra.Command {
	list := &cobra.Command{
		Use:   "quarantine",
		Short: "List log entries that were quarantined after crashing this node",
		Long: `List the Raft log entries that were quarantined after crashing this node twice.
The node does not apply a quarantined entry until you run "ssmr-server quarantine retry".`,
		Args: noSubcommand,
	}
	retry := &cobra.Command{
		Use:   "retry",
		Short: "Apply quarantined log entries again at the next start",
		Long: `Make the node apply its quarantined log entries again the next time it starts.
Use this command after upgrading to a version that fixes the crash.`,
		Args: noArguments,
	}
	for _, cmd := range []*cobra.Command{list, retry} {
		withSettings(cmd, environ, func(cfg *configs.Config, _ []string) error {
			return recovery.Quarantine(cfg, cmd == retry, cmd.OutOrStdout())
		})
		showOnlySettings(cmd, "data-dir")
	}
	list.AddCommand(retry)
	return list
}

// withSettings gives cmd a flag for every setting and makes it call run with the loaded configuration.
func withSettings(cmd *cobra.Command, environ []string, run func(cfg *configs.Config, args []string) error) {
	configs.AddFlags(cmd.Flags())
	// These calls only fail if the flag does not exist.
	_ = cmd.MarkFlagFilename("config", "yaml", "yml")
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if choices := f.Annotations[configs.ChoicesAnnotation]; choices != nil {
			_ = cmd.RegisterFlagCompletionFunc(f.Name, cobra.FixedCompletions(choices, cobra.ShellCompDirectiveNoFileComp))
		}
	})
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		cfg, err := configs.FromFlags(cmd.Flags(), environ)
		if err != nil {
			return configError{err}
		}
		return run(cfg, args)
	}
}

// showOnlySettings limits the help of cmd to the named settings. The others are still accepted,
// so that an operator can reuse the command line of the node.
func showOnlySettings(cmd *cobra.Command, names ...string) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Annotations[configs.SectionAnnotation] != nil {
			f.Hidden = !slices.Contains(names, f.Name)
			delete(f.Annotations, configs.SectionAnnotation)
		}
	})
}

// asParent makes cmd a command that only contains subcommands. Without arguments, or with
// "help [SUBCOMMAND]", it prints help.
func asParent(cmd *cobra.Command, subcommands ...*cobra.Command) *cobra.Command {
	cmd.AddCommand(subcommands...)
	cmd.Args = cobra.ArbitraryArgs
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 && args[0] != "help" {
			return noSubcommand(cmd, args)
		}
		if topic, _, err := cmd.Find(args[min(len(args), 1):]); err == nil {
			cmd = topic
		}
		return cmd.Help()
	}
	return cmd
}

// usageError marks a mistake in the command line.
type usageError struct{ error }

// configError marks an invalid setting or configuration file.
type configError struct{ error }

// usageErrorf returns a usageError that refers to the help of cmd.
func usageErrorf(cmd *cobra.Command, format string, args ...any) error {
	help := strings.Replace(cmd.CommandPath(), "ssmr-server", "ssmr-server help", 1)
	return usageError{fmt.Errorf("%s; see %q", fmt.Sprintf(format, args...), help)}
}

// errAlreadyReported makes the program exit with exitFailure without printing another message.
var errAlreadyReported = errors.New("failure was already reported")

// noSubcommand rejects positional arguments as unknown subcommands.
func noSubcommand(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return usageErrorf(cmd, "unknown command %q", args[0])
	}
	return nil
}

func noArguments(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return usageErrorf(cmd, "unexpected argument %q", args[0])
	}
	return nil
}

// oneArgument requires exactly one positional argument, described by what.
func oneArgument(what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if err := someArguments(what)(cmd, args); err != nil {
			return err
		}
		return noArguments(cmd, args[1:])
	}
}

// someArguments requires at least one positional argument, described by what.
func someArguments(what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 || args[0] == "" {
			return usageErrorf(cmd, "missing argument: %s", what)
		}
		return nil
	}
}

// expandSingleDashFlags rewrites long flags that have one dash, such as -deadline, to the
// two-dash form. Go's flag package accepts both forms, but pflag would read -deadline as a
// series of one-letter flags.
func expandSingleDashFlags(root *cobra.Command, args []string) []string {
	expanded := append([]string{}, args...) // never nil, which cobra would replace with os.Args
	cmd, _, err := root.Find(args)
	if err != nil {
		return expanded
	}
	cmd.InitDefaultHelpFlag()
	for i := 0; i < len(args) && args[i] != "--"; i++ {
		name, _, hasValue := strings.Cut(strings.TrimLeft(args[i], "-"), "=")
		f := cmd.Flags().Lookup(name)
		if f == nil || !strings.HasPrefix(args[i], "-") {
			continue
		}
		if !strings.HasPrefix(args[i], "--") {
			expanded[i] = "-" + args[i]
		}
		if !hasValue && f.NoOptDefVal == "" {
			i++ // the next argument is the flag's value
		}
	}
	return expanded
}
