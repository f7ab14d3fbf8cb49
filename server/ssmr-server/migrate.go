package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/ssmr/ssmr/server/ssmr-server/migrate"
)

func newMigrateCommand(environ []string) *cobra.Command {
	return asParent(&cobra.Command{
		Use:   "migrate",
		Short: "Move a running PostgreSQL database to ssmr, and back",
		Long: `Move a PostgreSQL database to ssmr while its applications keep writing.

The commands are SQL clients of both databases, and need pg_dump on the PATH. The target
records their progress, so you can interrupt and repeat each of them, on any machine.
Keep passwords off the command line: use ~/.pgpass, or the environment variables
SSMR_MIGRATE_SOURCE and SSMR_MIGRATE_TARGET. See docs/guides/migrating.md.`,
		Example: `export SSMR_MIGRATE_SOURCE=postgres://postgres@old/shop
export SSMR_MIGRATE_TARGET=postgres://postgres@db1:5433,db2:5433/shop
ssmr-server migrate check
ssmr-server migrate run
ssmr-server migrate cutover --fail-back`,
	},
		withMigration(&cobra.Command{
			Use:   "check",
			Short: "List what would stop a migration",
			Long: `List every object that ssmr would reject and every missing prerequisite, each with what to do.
The command only reads the source. It tries the schema in the target, in a transaction that
it rolls back. It fails unless all findings are warnings.`,
			Example: "ssmr-server migrate check --skip 'EXTENSION postgis' --skip '*audit_log*'",
		}, environ, migrateFlags{skip: true}, (*migrate.Migration).Check),
		withMigration(&cobra.Command{
			Use:   "run",
			Short: "Copy the database and follow its changes",
			Long: `Check the databases, copy the roles, the schema and the rows, and then apply the source's
changes until the cutover. The command waits for a server that fails, and resumes if you
repeat it. It follows changes of partitions, but stops at other schema changes.

The source keeps its WAL while the command is not running. If you give up, use
"ssmr-server migrate abort".`,
			Example: "ssmr-server migrate run",
		}, environ, migrateFlags{skip: true}, (*migrate.Migration).Run),
		newCutoverCommand(environ),
		newFailBackCommand(environ),
		newSalvageCommand(environ),
		withMigration(&cobra.Command{
			Use:   "finish",
			Short: "Clean up after a cutover",
			Long: `End PostgreSQL's subscription, and remove the migration's state from ssmr. You can no longer
fail back afterwards. If PostgreSQL is gone, omit --source.`,
			Example: "ssmr-server migrate finish",
		}, environ, migrateFlags{confirm: true, optional: "source"}, (*migrate.Migration).Finish),
		withMigration(&cobra.Command{
			Use:   "abort",
			Short: "Give up a migration before its cutover",
			Long: `Remove the replication slot and the publication from the source, and stop "migrate run".
If a cutover was killed, reopen the source. The copied tables and roles stay in the target.
If the target is lost, omit --target.`,
			Example: "ssmr-server migrate abort",
		}, environ, migrateFlags{optional: "target"}, (*migrate.Migration).Abort),
	)
}

func newCutoverCommand(environ []string) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "cutover",
		Short: "Stop PostgreSQL's writers and switch to ssmr",
		Long: `Close the source to its clients, apply its last changes, copy the sequences, refresh the
materialized views, and compare the checksums of all tables. If a table differs or a step
fails, the source is reopened. Otherwise it stays closed, and "migrate run" ends.`,
		Example: "ssmr-server migrate cutover --fail-back",
	}
	var o migrate.CutoverOptions
	cmd.Flags().BoolVar(&o.FailBack, "fail-back", false, `subscribe PostgreSQL to ssmr, so that "migrate failback" can return to it`)
	cmd.Flags().BoolVar(&o.TrustOwners, "trust-owners", false, "allow --fail-back even if PostgreSQL must run the code of the tables' owners as the migration's role")
	cmd.Flags().StringVar(&o.Publisher, "publisher", "",
		"connection `string` with which PostgreSQL reaches ssmr; the default is SSMR_MIGRATE_PUBLISHER, or else the hosts and the login of --target")
	cmd.Flags().StringArrayVar(&o.Accept, "accept", nil,
		"cut over although the role, privilege or setting with this `name`, as the command prints it, has changed only in PostgreSQL; * matches any text; can be repeated")
	return withMigration(cmd, environ, migrateFlags{confirm: true, sessions: true}, func(m *migrate.Migration, ctx context.Context) error {
		if o.Publisher != "" && !o.FailBack {
			return usageErrorf(cmd, "--publisher requires --fail-back")
		}
		o.Publisher = cmp.Or(o.Publisher, getenv(environ, "SSMR_MIGRATE_PUBLISHER"))
		return m.Cutover(ctx, o)
	})
}

func newFailBackCommand(environ []string) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "failback",
		Short: "Return to PostgreSQL after a cutover",
		Long: `Close the database in ssmr, wait until PostgreSQL has its last changes, copy the sequences
and compare checksums. Then end the subscription and reopen PostgreSQL. If a step fails,
ssmr is reopened instead. The cutover must have used --fail-back.

The subscription carries only rows. If the schema, a role or a privilege has changed in ssmr
but not in PostgreSQL, the command names the objects and fails before it stops the writers.

If ssmr is down, --without-target ends the subscription, advances the sequences and reopens
PostgreSQL. It then lacks the changes that ssmr has not sent; see "migrate salvage".`,
		Example: "ssmr-server migrate failback\nssmr-server migrate failback --without-target",
	}
	alone := cmd.Flags().Bool("without-target", false, "reopen PostgreSQL without connecting to ssmr")
	accepted := cmd.Flags().StringArray("accept", nil,
		"go back although the object with this `name`, as the command prints it, differs in PostgreSQL; * matches any text; can be repeated")
	margin := cmd.Flags().Uint64("sequence-margin", migrate.DefaultSequenceMargin, "with --without-target, the `number` of values that each sequence skips")
	return withMigration(cmd, environ, migrateFlags{confirm: true, optional: "target"}, func(m *migrate.Migration, ctx context.Context) error {
		if *alone {
			return m.FailBackAlone(ctx, *margin)
		}
		if cmd.Flags().Changed("sequence-margin") {
			return usageErrorf(cmd, "--sequence-margin requires --without-target")
		}
		return m.FailBack(ctx, *accepted)
	})
}

func newSalvageCommand(environ []string) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "salvage",
		Short: "Save the changes that PostgreSQL has missed",
		Long: `Use this command when ssmr is running again after "migrate failback --without-target". It closes
the database in ssmr, and writes the changes that PostgreSQL has not confirmed to a new file,
as one JSON object for each line. It changes nothing in PostgreSQL.`,
		Example: "ssmr-server migrate salvage --output unsent.jsonl",
	}
	output := cmd.Flags().String("output", "", "the `file` to create")
	return withMigration(cmd, environ, migrateFlags{}, func(m *migrate.Migration, ctx context.Context) error {
		if *output == "" {
			return usageErrorf(cmd, "missing flag --output")
		}
		file, err := os.OpenFile(*output, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		if err := errors.Join(m.Salvage(ctx, file), file.Sync(), file.Close()); err != nil {
			_ = os.Remove(*output) // it is incomplete, and the command can be repeated
			return err
		}
		return nil
	})
}

// migrateFlags selects the flags of a subcommand of "migrate".
type migrateFlags struct {
	skip, confirm, sessions bool
	optional                string // "source" or "target" if that flag may be omitted
}

// withMigration adds flags to cmd and makes it call run. The context ends at the first SIGINT or SIGTERM, and a second
// signal terminates the process.
func withMigration(cmd *cobra.Command, environ []string, flags migrateFlags, run func(*migrate.Migration, context.Context) error) *cobra.Command {
	var cfg migrate.Config
	ui := &migrationConsole{}
	cmd.Flags().StringVar(&cfg.Source, "source", "", "connection `string` of the PostgreSQL database; the default is SSMR_MIGRATE_SOURCE")
	cmd.Flags().StringVar(&cfg.Target, "target", "", "connection `string` of the ssmr database, for a superuser; the default is SSMR_MIGRATE_TARGET")
	if flags.skip {
		cmd.Flags().StringArrayVar(&cfg.Skip, "skip", nil, "leave out the objects with this `name`, as the check prints it; * matches any text; can be repeated")
	}
	if flags.sessions {
		cmd.Flags().StringArrayVar(&cfg.IgnoreSessionsOf, "ignore-sessions-of", nil,
			"leave the sessions of this `role` open, such as a provider's monitoring; can be repeated")
	}
	if flags.confirm {
		cmd.Flags().BoolVar(&ui.confirmed, "yes", false, "do not ask for confirmation")
	}
	cmd.Args = cobra.ArbitraryArgs // cobra's own errors would quote a connection string
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return usageErrorf(cmd, "unexpected argument; give the databases with --source and --target")
		}
		for _, f := range []struct {
			name  string
			value *string
		}{{"source", &cfg.Source}, {"target", &cfg.Target}} {
			if !cmd.Flags().Changed(f.name) {
				*f.value = getenv(environ, "SSMR_MIGRATE_"+strings.ToUpper(f.name))
			}
			if *f.value == "" && f.name != flags.optional {
				return usageErrorf(cmd, "missing flag --%s", f.name)
			}
		}
		ui.in, ui.out, ui.bar = cmd.InOrStdin(), cmd.OutOrStdout(), newProgressBar(cmd.ErrOrStderr())
		defer ui.bar.clear()
		m, err := migrate.New(cfg, ui)
		if err != nil {
			return usageError{err}
		}
		defer m.Close()
		ctx, stop := signal.NotifyContext(cmd.Context(), syscall.SIGTERM, syscall.SIGINT)
		defer stop()
		context.AfterFunc(ctx, stop)
		switch err := run(m, ctx); {
		case err == nil || errors.As(err, new(usageError)):
			return err
		case ctx.Err() != nil && cmd.Name() == "run":
			return errors.New(`interrupted; the source keeps its WAL until you repeat the command or use "ssmr-server migrate abort"`)
		default:
			return errors.New(migrate.Describe(err))
		}
	}
	return cmd
}

// statusLineInterval is the pause between the lines that replace the progress bar in a log.
const statusLineInterval = 10 * time.Second

// migrationConsole implements migrate.Observer.
type migrationConsole struct {
	in        io.Reader
	out       io.Writer
	bar       *progressBar
	confirmed bool
	lastLine  time.Time
	lagShown  bool
}

func (c *migrationConsole) Log(line string) {
	c.bar.clear()
	c.lastLine = time.Now()
	fmt.Fprintln(c.out, line)
}

func (c *migrationConsole) Progress(step string, done, total int64, unit string) {
	c.status(progress{step, done, total, unit}.String(), false)
}

func (c *migrationConsole) Lag(age time.Duration, walBytes int64) {
	c.status(fmt.Sprintf("lag: %s, %s of WAL", formatDuration(age), formatBytes(walBytes)), !c.lagShown)
	c.lagShown = true
}

// status shows line in place of the previous one. Without a terminal, it logs only some lines, and every urgent one.
func (c *migrationConsole) status(line string, urgent bool) {
	switch {
	case c.bar.isShown():
		c.bar.replace("", line)
	case c.lastLine.IsZero():
		c.lastLine = time.Now()
	case urgent || time.Since(c.lastLine) >= statusLineInterval:
		c.Log(line)
	}
}

func (c *migrationConsole) Confirm(ctx context.Context, question string) error {
	if c.confirmed {
		return nil
	}
	c.bar.clear()
	fmt.Fprint(c.out, question, " [y/N] ")
	answers := make(chan string, 1)
	go func() { // ends with the process, because a read of standard input cannot be interrupted
		answer, _ := bufio.NewReader(c.in).ReadString('\n')
		answers <- answer
	}()
	var answer string
	select {
	case answer = <-answers:
	case <-ctx.Done():
	}
	if !strings.HasSuffix(answer, "\n") {
		fmt.Fprintln(c.out)
	}
	if answer = strings.ToLower(strings.TrimSpace(answer)); answer != "y" && answer != "yes" {
		return errors.New("not confirmed, so nothing was changed; answer y, or use --yes")
	}
	return nil
}
