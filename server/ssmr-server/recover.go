package main

import (
	"bufio"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/server/ssmr-server/recovery"
)

func newRecoverCommand(environ []string) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Rebuild a cluster that has permanently lost a majority of its nodes",
		Long: `Rebuild a cluster from the surviving nodes after a majority is permanently lost.
Acknowledged writes may be lost. If the nodes are only down, restart them instead. If a
majority still has its data, use "ssmr-server replace", which loses nothing.

Stop all nodes, and run this command on one survivor, with the flags or the --config file
that it runs with. The command prints what may be lost and asks for confirmation. It needs
free space for a copy of the data, and keeps the old files in the subdirectory saved-TIME.
If it is interrupted, you can safely run it again.

Afterwards this node serves clients alone. No other data directory can rejoin: start each
other node with an empty one, and run "ssmr-server replace" for it.

See "A majority is lost" in docs/guides/operations.md.`,
		Example: `ssmr-server recover --config ssmr.yaml
ssmr-server recover --config ssmr.yaml --from /mnt/n3 --yes`,
		Args: noArguments,
	}
	var opts recovery.Options
	cmd.Flags().StringArrayVar(&opts.From, "from", nil, "data `directory` of another surviving node, or a copy of it; may be repeated")
	cmd.Flags().Int64Var(&opts.SequenceGap, "sequence-gap", 1_000_000, "`number` of values that each sequence skips, because lost writes may have used them")
	yes := cmd.Flags().Bool("yes", false, "do not ask for confirmation")
	opts.Confirm = func() error {
		if *yes {
			return nil
		}
		fmt.Fprint(cmd.OutOrStdout(), `Type "yes" to recover the cluster: `)
		answer, _ := bufio.NewReader(cmd.InOrStdin()).ReadString('\n') // the end of the input means no
		fmt.Fprintln(cmd.OutOrStdout())
		if strings.TrimSpace(answer) != "yes" {
			return errors.New("the recovery was not confirmed; in a script, pass --yes")
		}
		return nil
	}
	withSettings(cmd, environ, func(cfg *configs.Config, _ []string) error {
		if opts.SequenceGap < 0 {
			return usageErrorf(cmd, "--sequence-gap must not be negative")
		}
		return recovery.Recover(cmd.Context(), cfg, opts, cmd.OutOrStdout())
	})
	showOnlySettings(cmd, "node", "data-dir", "cluster-name", "tls-dir", "tls-ca", "tls-certificate", "tls-key")
	return cmd
}
