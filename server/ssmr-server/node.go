package main

import (
	"context"
	"fmt"
	"io"
	"os/signal"
	"slices"
	"syscall"
	"text/tabwriter"

	"github.com/spf13/cobra"
)

const nodeWaitHelp = `The command is safe to interrupt and to repeat. The cluster continues without it.`

func newNodeCommand(environ []string) *cobra.Command {
	return asParent(&cobra.Command{
		Use:   "node",
		Short: "List, drain and remove the nodes of a running cluster",
		Long: `List, drain and remove the nodes of a running cluster. The commands connect to any node
with SQL, and need a superuser to change anything. To add a node, start it with --join.
See docs/guides/scaling.md.`,
	}, newDecommissionCommand(environ), newDrainCommand(environ), newNodeListCommand(environ), newResumeCommand(environ), newWaitCommand(environ))
}

func newNodeListCommand(environ []string) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the nodes and the operations in progress",
		Long: `List the nodes and the operations in progress. REPLICAS and LEADS count Raft groups.
The command works without a majority.`,
		Args: noArguments,
	}
	all := cmd.Flags().Bool("all", false, "also list the nodes that have been removed")
	withClusterClient(cmd, environ, func(ctx context.Context, c *clusterClient, _ []string) error {
		s, err := c.status(ctx)
		if err != nil {
			return err
		}
		return printNodes(cmd.OutOrStdout(), s, *all)
	})
	return cmd
}

func printNodes(out io.Writer, s *clusterStatus, all bool) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "NODE\tSTATE\tALIVE\tADDRESS\tLABELS\tREPLICAS\tLEADS\tVERSION")
	for _, n := range s.nodes {
		if n.state == "removed" && !all {
			continue
		}
		alive := "no"
		if n.alive {
			alive = "yes"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%d\t%d\t%s\n", n.name, n.state, alive, orDash(n.address), orDash(n.labels), n.replicas, n.leads, orDash(n.version))
	}
	for i, line := range slices.Concat(s.operations(), s.obstacles(), s.notices()) {
		if i == 0 {
			fmt.Fprintln(w)
		}
		fmt.Fprintln(w, line)
	}
	return w.Flush()
}

func orDash(text string) string {
	if text == "" {
		return "-"
	}
	return text
}

func newDrainCommand(environ []string) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "drain NODE",
		Short: "Prepare a node to be stopped for maintenance",
		Long: `Run ALTER NODE ... DRAIN, and wait until NODE can be stopped: it leads no Raft group, and
each of its Raft groups has a majority without it and the other draining nodes.

The node keeps its replicas and its sessions, but fails /readyz. It stays drained, even
after a restart, until "ssmr-server node resume".

` + nodeWaitHelp,
		Example: "ssmr-server node drain n2",
		Args:    oneArgument("the name of a node"),
	}
	wait := addWaitFlags(cmd, true)
	withClusterClient(cmd, environ, func(ctx context.Context, c *clusterClient, args []string) error {
		if err := c.alterNode(ctx, args[0], "DRAIN"); err != nil {
			return err
		}
		return c.await(ctx, wait, drained(args[0]), "node "+args[0]+" is drained and can be stopped")
	})
	return cmd
}

func newResumeCommand(environ []string) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "resume NODE",
		Short:   "End the drain of a node, or cancel its decommission",
		Example: "ssmr-server node resume n2",
		Args:    oneArgument("the name of a node"),
	}
	withClusterClient(cmd, environ, func(ctx context.Context, c *clusterClient, args []string) error {
		if err := c.alterNode(ctx, args[0], "RESUME"); err != nil {
			return err
		}
		_, err := fmt.Fprintf(cmd.OutOrStdout(), "node %s is active\n", args[0])
		return err
	})
	return cmd
}

func newDecommissionCommand(environ []string) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "decommission NODE",
		Short: "Move a node's replicas away and remove it from the cluster",
		Long: `Run ALTER NODE ... DECOMMISSION, and wait until NODE has been removed. Connect to another
node, because NODE stops when it is removed. NODE may be down.

The command fails if the other nodes cannot meet the replication factor or a partition's
requirement. Until the node is removed, "ssmr-server node resume" cancels the decommission.

` + nodeWaitHelp,
		Example: `ssmr-server node decommission n4 --connect "host=db1 user=admin"`,
		Args:    oneArgument("the name of a node"),
	}
	wait := addWaitFlags(cmd, true)
	withClusterClient(cmd, environ, func(ctx context.Context, c *clusterClient, args []string) error {
		s, err := c.status(ctx)
		if err != nil {
			return err
		}
		if s.node(args[0]).self && !wait.skip {
			return fmt.Errorf("connected to node %s itself, which cannot report its own removal\nUse --connect to choose another node, or --no-wait", args[0])
		}
		if err := c.alterNode(ctx, args[0], "DECOMMISSION"); err != nil {
			return err
		}
		return c.await(ctx, wait, removed(args[0], s.node(args[0]).replicas), "node "+args[0]+" has been removed; its data directory can be deleted")
	})
	return cmd
}

func newWaitCommand(environ []string) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "wait",
		Short: "Wait until the cluster has completed the requested changes",
		Long: `Wait until ssmr.cluster.settled is true: the requested splits and moves are complete, no node
is being decommissioned or rebuilt, and no Raft group has an operation in progress. The command
also waits until the allocator has been idle for three seconds, but not for auto_split_delay.
Balancing may therefore continue later, such as when a silent node returns.

` + nodeWaitHelp,
		Example: "ssmr-server node wait --timeout 1h",
		Args:    noArguments,
	}
	wait := addWaitFlags(cmd, false)
	withClusterClient(cmd, environ, func(ctx context.Context, c *clusterClient, _ []string) error {
		return c.await(ctx, wait, settled(), "the cluster has settled")
	})
	return cmd
}

func addWaitFlags(cmd *cobra.Command, optional bool) *waitOptions {
	o := &waitOptions{}
	cmd.Flags().DurationVar(&o.timeout, "timeout", 0, "fail after waiting for this `duration`; 0 means no limit")
	if optional {
		cmd.Flags().BoolVar(&o.skip, "no-wait", false, "return once the request is recorded")
	}
	return o
}

// withClusterClient makes cmd call run with a connection to a node. The context ends at SIGINT or SIGTERM.
func withClusterClient(cmd *cobra.Command, environ []string, run func(context.Context, *clusterClient, []string) error) {
	connect := addConnectFlag(cmd)
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		cfg, err := connectionConfig(*connect, environ)
		if err != nil {
			return err
		}
		ctx, stop := signal.NotifyContext(cmd.Context(), syscall.SIGTERM, syscall.SIGINT)
		defer stop()
		c := &clusterClient{cfg: cfg, out: cmd.OutOrStdout(), bar: newProgressBar(cmd.ErrOrStderr())}
		defer c.close()
		return run(ctx, c, args)
	}
}
