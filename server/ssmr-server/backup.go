package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/ssmr/ssmr/internal/backup"
	"github.com/ssmr/ssmr/internal/sql/sqlquote"
)

const backupURLHelp = `URL is file:///PATH or s3://BUCKET/PREFIX. It defaults to the environment variable
SSMR_BACKUP_URL, which keeps credentials off the command line. With the parameter
?KEY_FILE=/PATH, backups are encrypted. See docs/guides/backup.md.`

func newBackupCommand(environ []string) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "backup [URL]",
		Short: "Back up a running cluster",
		Long: `Back up the cluster, or one database, while it keeps running.

The command runs BACKUP on a node, as a superuser. That node writes the files, so a path and
the AWS environment variables are those of the node. Ctrl-C cancels the backup.

` + backupURLHelp,
		Example: `ssmr-server backup file:///var/backups/ssmr
ssmr-server backup s3://backups/ssmr --database shop --connect "host=db1 user=admin"`,
	}
	database := cmd.Flags().String("database", "", "back up only the database with this `name`")
	connect := addConnectFlag(cmd)
	withBackupURL(cmd, environ, func(ctx context.Context, u backup.URL) error {
		statement := "BACKUP" + nameClause(" DATABASE", *database) + " TO " + sqlquote.Literal(u.WithCredentials())
		return runJob(ctx, cmd, environ, *connect, statement, "created")
	})
	cmd.AddCommand(newBackupListCommand(environ), newBackupVerifyCommand(environ), newBackupKeyCommand())
	return cmd
}

func newRestoreCommand(environ []string) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "restore [URL]",
		Short: "Restore a backup into a running cluster",
		Long: `Restore a backup into an empty cluster, or one of its databases into any cluster.

The command runs RESTORE on a node, as a superuser. That node reads the files, so a path and
the AWS environment variables are those of the node. Ctrl-C cancels the restore. A restore
that fails or is canceled leaves nothing behind.

The command restores the latest state in the destination, with all archived changes. It fails
if a part of that state is missing, or if it would have to guess the cluster. With --backup, it
restores exactly one backup. With --as-of, it restores an instant from the archive of changes.
"ssmr-server backup list" shows the backups, their clusters and the restorable window.

` + backupURLHelp,
		Example: `ssmr-server restore file:///var/backups/ssmr
ssmr-server restore s3://backups/ssmr --database shop --as shop_copy
ssmr-server restore s3://backups/ssmr --database shop --as shop_copy --as-of "2026-03-14 09:26:53+00"`,
	}
	id := cmd.Flags().String("backup", "", "restore the backup with this `ID`, or the newest if the value is latest, without later changes")
	cluster := cmd.Flags().String("cluster", "", "use only the backups of the cluster with this `ID`")
	database := cmd.Flags().String("database", "", "restore only the database with this `name`")
	newName := cmd.Flags().String("as", "", "new `name` for the database; requires --database")
	asOf := cmd.Flags().String("as-of", "", "restore the state at this `time` from the archive, or its last state if the value is latest")
	connect := addConnectFlag(cmd)
	withBackupURL(cmd, environ, func(ctx context.Context, u backup.URL) error {
		if *newName != "" && *database == "" {
			return usageErrorf(cmd, "--as requires --database")
		}
		statement := "RESTORE" + nameClause(" DATABASE", *database) + nameClause(" AS", *newName) + " FROM " + sqlquote.Literal(u.WithCredentials())
		if cmd.Flags().Changed("cluster") {
			statement += " CLUSTER " + sqlquote.Literal(*cluster)
		}
		if cmd.Flags().Changed("backup") {
			statement += " BACKUP " + sqlquote.Literal(*id)
		}
		verb := "restored"
		if cmd.Flags().Changed("as-of") {
			statement, verb = statement+" AS OF "+sqlquote.Literal(*asOf), "restored the state as of "+*asOf+" from"
		}
		return runJob(ctx, cmd, environ, *connect, statement, verb)
	})
	return cmd
}

func newBackupListCommand(environ []string) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list [URL]",
		Short: "List the backups in a destination",
		Long: `List the backups in a destination, oldest first. The command needs no running node.
For each archive of changes, it shows the restorable window and the last schema changes.
It reads no rows. Use "ssmr-server backup verify" to check the files.

` + backupURLHelp,
		Example: "ssmr-server backup list file:///var/backups/ssmr",
	}
	limit := cmd.Flags().Uint16("schema-changes", 20, "`number` of schema changes to show for each archive")
	withDestination(cmd, environ, func(ctx context.Context, u backup.URL, dest *backup.Destination) error {
		list, err := dest.List(ctx)
		if err != nil {
			return err
		}
		if len(list) == 0 {
			fmt.Fprintf(cmd.ErrOrStderr(), "there are no backups in %s\n", u)
		} else if err := printBackups(cmd.OutOrStdout(), list); err != nil {
			return err
		}
		return printArchives(ctx, cmd.OutOrStdout(), dest, list, int(*limit))
	})
	return cmd
}

func printBackups(out io.Writer, list []backup.Summary) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "ID\tSTARTED (UTC)\tDURATION\tSIZE\tCLUSTER\tCONTENTS\tSTATE")
	for _, b := range list {
		fmt.Fprintf(w, "%s\t%s\t", b.ID, b.Started.UTC().Format(time.DateTime))
		switch {
		case b.Err == nil:
			contents := "all databases"
			if b.Database != "" {
				contents = "database " + strconv.Quote(b.Database)
			}
			if b.Group != "" {
				contents = strconv.Quote(b.Group) + " of " + contents
			}
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\tcomplete\n", formatDuration(b.Finished.Sub(b.Started)), formatBytes(b.StoredSize),
				strings.Trim(strconv.Quote(b.Cluster), `"`), contents)
		case errors.Is(b.Err, backup.ErrIncomplete):
			fmt.Fprint(w, "-\t-\t-\t-\tincomplete\n")
		case errors.Is(b.Err, backup.ErrKey):
			fmt.Fprint(w, "-\t-\t-\t-\tneeds another KEY_FILE\n")
		case errors.Is(b.Err, backup.ErrVersion):
			fmt.Fprint(w, "-\t-\t-\t-\tneeds a newer ssmr-server\n")
		case errors.Is(b.Err, backup.ErrColdStorage):
			fmt.Fprint(w, "-\t-\t-\t-\tin an archive storage class\n")
		default:
			fmt.Fprint(w, "-\t-\t-\t-\tdamaged\n")
		}
	}
	return w.Flush()
}

func newBackupVerifyCommand(environ []string) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "verify [URL]",
		Short: "Check that a backup is complete and undamaged",
		Long: `Read and decompress every file of a backup, and compare it with its checksums.
Then do the same for the archives of changes and the backups that they start from, and print
the times that can be restored. The command needs no running node. It fails at the first file
or interval that is damaged or missing.

` + backupURLHelp,
		Example: "ssmr-server backup verify file:///var/backups/ssmr",
	}
	id := cmd.Flags().String("backup", "", "`ID` of the backup to check, instead of the latest")
	withDestination(cmd, environ, func(ctx context.Context, _ backup.URL, dest *backup.Destination) error {
		verified, err := verifyBackup(ctx, cmd, dest, *id)
		if err != nil {
			return err
		}
		return verifyArchives(ctx, cmd, dest, verified, *id != "")
	})
	return cmd
}

// verifyBackup reads a backup, or the latest one if id is empty. It returns the backup's ID.
func verifyBackup(ctx context.Context, cmd *cobra.Command, dest *backup.Destination, id string) (string, error) {
	r, err := dest.Backup(ctx, id)
	if err != nil {
		return "", err
	}
	if r.Skipped != "" {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: the newer backup %s is incomplete: it is still running, or was interrupted\n", r.Skipped)
	}
	files := r.Manifest.Files
	bar, total := newProgressBar(cmd.ErrOrStderr()), files.Size()
	err = r.Verify(ctx, func(done int64) { bar.show(progress{"verifying", done, total, "bytes"}) })
	bar.clear()
	if err != nil {
		return "", err
	}
	fmt.Fprintf(cmd.OutOrStdout(), "backup %s is intact: %s, %s\n", r.Manifest.ID, count(int64(len(files)), "file"), formatBytes(files.StoredSize()))
	return r.Manifest.ID, nil
}

func newBackupKeyCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "keygen FILE",
		Short: "Create a key for encrypted backups",
		Long: `Write a new key to FILE, which must not exist. Give the file to every node, and add
?KEY_FILE=/PATH to the URL of the backups. Keep a copy elsewhere: without the key, no backup
can be restored.`,
		Example: "ssmr-server backup keygen /etc/ssmr/backup.key",
		Args:    cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return usageErrorf(cmd, "expected one argument: the file to create")
			}
			return backup.CreateKeyFile(args[0])
		},
	}
}

// withBackupURL makes cmd call run with the URL from its argument or the environment. The context ends at the first
// SIGINT or SIGTERM, and a second signal terminates the process.
func withBackupURL(cmd *cobra.Command, environ []string, run func(context.Context, backup.URL) error) {
	cmd.Args = cobra.ArbitraryArgs // cobra's own errors would quote the URL
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		text := getenv(environ, "SSMR_BACKUP_URL")
		switch {
		case len(args) > 1:
			return usageErrorf(cmd, "too many arguments")
		case len(args) == 1:
			text = args[0]
		case text == "":
			return usageErrorf(cmd, "missing argument: the URL of the backups")
		}
		u, err := backup.ParseURL(text)
		if err != nil {
			return usageErrorf(cmd, "%v", err)
		}
		ctx, stop := signal.NotifyContext(cmd.Context(), syscall.SIGTERM, syscall.SIGINT)
		defer stop()
		context.AfterFunc(ctx, stop)
		return run(ctx, u)
	}
}

// withDestination is like withBackupURL, but also opens the destination.
func withDestination(cmd *cobra.Command, environ []string, run func(context.Context, backup.URL, *backup.Destination) error) {
	withBackupURL(cmd, environ, func(ctx context.Context, u backup.URL) error {
		dest, err := backup.Open(u)
		if err != nil {
			return err
		}
		defer dest.Close()
		return run(ctx, u, dest)
	})
}

// getenv returns the value of a variable in environ, or "" if it is not set.
func getenv(environ []string, name string) (value string) {
	for _, entry := range environ {
		if v, ok := strings.CutPrefix(entry, name+"="); ok {
			value = v
		}
	}
	return value
}

// nameClause returns keyword followed by the quoted name, or "" if name is empty.
func nameClause(keyword, name string) string {
	if name == "" {
		return ""
	}
	return keyword + " " + sqlquote.Ident(name)
}
