package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
)

func newUpgradeCommand(environ []string) *cobra.Command {
	status := &cobra.Command{
		Use:   "status",
		Short: "Show the format versions of the cluster and its nodes",
		Long:  "Show the format version of the cluster, the versions that each node supports, and the next step.",
		Args:  noArguments,
	}
	withClusterClient(status, environ, func(ctx context.Context, c *clusterClient, _ []string) error {
		s, err := readUpgradeStatus(ctx, c)
		if err != nil {
			return err
		}
		return s.print(status.OutOrStdout())
	})
	finalize := &cobra.Command{
		Use:   "finalize",
		Short: "Raise the cluster's format version; this cannot be undone",
		Long: `Run ALTER CLUSTER FINALIZE UPGRADE, which enables the features of the new format version.
All nodes must be up and run the new ssmr-server. Afterwards no node can be rolled back.`,
		Example: `ssmr-server upgrade finalize --connect "host=db1 user=admin"`,
		Args:    noArguments,
	}
	withClusterClient(finalize, environ, func(ctx context.Context, c *clusterClient, _ []string) error {
		if _, err := c.exec(ctx, "ALTER CLUSTER FINALIZE UPGRADE"); err != nil {
			return err
		}
		s, err := readUpgradeStatus(ctx, c)
		if err == nil {
			_, err = fmt.Fprintf(finalize.OutOrStdout(), "the cluster has format version %d\n", s.version)
		}
		return err
	})
	return asParent(&cobra.Command{
		Use:   "upgrade",
		Short: "Follow and finalize a rolling upgrade",
		Long: `Follow and finalize a rolling upgrade. Restart the nodes with the new ssmr-server one at a
time, and then finalize. Until then, any node can be rolled back. See docs/guides/upgrading.md.`,
	}, finalize, status)
}

// upgradeStatus holds the format versions of a cluster and its members.
type upgradeStatus struct {
	version int64
	nodes   []nodeVersions
}

type nodeVersions struct {
	name, release string
	alive         bool
	min, max      int64
}

func readUpgradeStatus(ctx context.Context, c *clusterClient) (*upgradeStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	results, err := c.exec(ctx, `SELECT version FROM ssmr.cluster;
		SELECT node, version, alive, min_version, max_version FROM ssmr.nodes WHERE state <> 'removed' ORDER BY node`)
	if err != nil {
		return nil, err
	}
	if len(results) != 2 || len(results[0].Rows) != 1 {
		return nil, errors.New("the node returned an unexpected result")
	}
	s := &upgradeStatus{version: integer(results[0].Rows[0][0])}
	for _, r := range results[1].Rows {
		s.nodes = append(s.nodes, nodeVersions{name: string(r[0]), release: string(r[1]), alive: string(r[2]) == "t", min: integer(r[3]), max: integer(r[4])})
	}
	return s, nil
}

func (s *upgradeStatus) print(out io.Writer) error {
	target := s.version
	for _, n := range s.nodes {
		target = max(target, n.max)
	}
	var blocking []string
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "NODE\tALIVE\tRELEASE\tFORMAT VERSIONS")
	for _, n := range s.nodes {
		alive, versions := "no", fmt.Sprint(n.min)
		if n.alive {
			alive = "yes"
		}
		if n.max > n.min {
			versions += fmt.Sprint(" to ", n.max)
		}
		if !n.alive || n.max < target {
			blocking = append(blocking, n.name)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", n.name, alive, orDash(n.release), versions)
	}
	fmt.Fprintf(w, "\nThe cluster has format version %d. ", s.version)
	switch {
	case target == s.version:
		fmt.Fprintln(w, "There is nothing to finalize.")
	case len(blocking) > 0:
		fmt.Fprintf(w, "To finalize version %d, first upgrade or start: %s.\n", target, strings.Join(blocking, ", "))
	default:
		fmt.Fprintf(w, "All nodes support version %d; run \"ssmr-server upgrade finalize\".\n", target)
	}
	return w.Flush()
}
