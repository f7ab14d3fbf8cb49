package main

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/spf13/cobra"

	"github.com/ssmr/ssmr/internal/security/certs"
)

func newCertCommand() *cobra.Command {
	return asParent(&cobra.Command{
		Use:   "cert",
		Short: "Create TLS certificates for nodes and users",
		Long: `Create TLS certificates that are signed by your own certificate authority (CA).

Copy ca.crt and the node's own .crt and .key files to each node, and set tls.dir to their
directory. A node reloads renewed certificates without a restart.`,
		Example: `ssmr-server cert ca
ssmr-server cert node n1 n2 n3 --host db.example.com
ssmr-server cert client alice`,
	}, newCertCACommand(), newCertNodeCommand(), newCertClientCommand())
}

func newCertCACommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "ca",
		Short: "Create a certificate authority",
		Long: `Create a certificate authority, consisting of ca.crt and ca.key.
ca.key signs the other certificates. Keep it secret, and do not copy it to the nodes.`,
		Args: noArguments,
	}
	withCertFlags(cmd, 3650, func(dir string, expiry time.Time, _ []string) error {
		if _, err := certs.CreateAuthority(dir, expiry); err != nil {
			return err
		}
		fmt.Fprintf(cmd.OutOrStdout(), "created %s/ca.crt and %[1]s/ca.key\n", dir)
		return nil
	})
	return cmd
}

func newCertNodeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "node NODE...",
		Short: "Create certificates for nodes",
		Long:  "Create NODE.crt and NODE.key for each node. Use the names that the nodes have in the setting node.",
		Args:  someArguments("the name of a node"),
	}
	hosts := cmd.Flags().StringArray("host", []string{"localhost", "127.0.0.1", "::1"},
		"host `name` or IP address that clients connect to; may be repeated")
	issueCertificates(cmd, "", func(ca *certs.Authority, name string, expiry time.Time) error {
		return ca.IssueNode(name, *hosts, expiry)
	})
	return cmd
}

func newCertClientCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "client USER...",
		Short: "Create client certificates for users",
		Long:  "Create client.USER.crt and client.USER.key, with which a user can log in.",
		Args:  someArguments("the name of a user"),
	}
	issueCertificates(cmd, "client.", (*certs.Authority).IssueClient)
	return cmd
}

// issueCertificates sets up cmd to issue one certificate per command-line argument, by calling the issue callback.
// filePrefix must be the prefix that the callback adds to file names; it is used to print the names of the created
// files.
func issueCertificates(cmd *cobra.Command, filePrefix string, issue func(ca *certs.Authority, name string, expiry time.Time) error) {
	withCertFlags(cmd, 730, func(dir string, expiry time.Time, names []string) error {
		ca, err := certs.OpenAuthority(dir)
		if errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf(`%w; create the certificate authority with "ssmr-server cert ca"`, err)
		} else if err != nil {
			return err
		}
		for _, name := range names {
			if err := issue(ca, name, expiry); err != nil {
				return err
			}
			fmt.Fprintf(cmd.OutOrStdout(), "created %s.crt and %[1]s.key\n", dir+"/"+filePrefix+name)
		}
		return nil
	})
}

// withCertFlags gives cmd the flags --dir and --days and makes it call run with their values.
func withCertFlags(cmd *cobra.Command, defaultDays int, run func(dir string, expiry time.Time, args []string) error) {
	dir := cmd.Flags().String("dir", "certs", "`directory` of the certificates")
	days := cmd.Flags().Int("days", defaultDays, "validity period in days")
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *days < 1 {
			return usageErrorf(cmd, "--days must be at least 1")
		}
		err := run(*dir, time.Now().AddDate(0, 0, *days), args)
		if errors.Is(err, fs.ErrExist) {
			return fmt.Errorf("%w; to replace the file, remove it first", err)
		}
		return err
	}
}
