package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/lib/textfile"
	"github.com/ssmr/ssmr/internal/security/auth"
	"github.com/ssmr/ssmr/server/durability/datadir"
)

// passwordRetryInterval is the pause between attempts to set the first password.
const passwordRetryInterval = 5 * time.Second

// readPassword returns the first line of a password file.
func readPassword(path string) (string, error) {
	text, err := textfile.Read(path)
	if err != nil {
		return "", fmt.Errorf("could not read the first password (setting \"password-file\"): %w", err)
	}
	line, _, _ := strings.Cut(string(text), "\n")
	line = strings.TrimSuffix(line, "\r")
	if line == "" {
		return "", fmt.Errorf("the first line of %s is empty (setting \"password-file\")", path)
	}
	return line, nil
}

// checkPasswordFile handles a password file that has replaced the default trust rule, but cannot be read. The container
// image names such a file, so this is also the state of an older container after an upgrade. That node keeps its trust
// rule. A new node fails before it creates its data directory, so that its next start is not mistaken for an upgrade.
func (n *Node) checkPasswordFile(context.Context) error {
	if n.cfg.PasswordFile == "" || !n.cfg.AccessIsDefault {
		return nil
	}
	_, err := readPassword(n.cfg.PasswordFile)
	switch {
	case err == nil:
		return nil
	case !datadir.Exists(n.cfg.DataDir):
		return fmt.Errorf("%w; write a password for the superuser postgres to this file", err)
	case !errors.Is(err, fs.ErrNotExist), datadir.RequiresPassword(n.cfg.DataDir):
		return nil
	}
	n.log.Warn("local clients still need no password; create the password file and restart the node", "file", n.cfg.PasswordFile)
	trust, err := auth.Parse([]string{configs.LocalTrustRule})
	n.cfg.Access, n.cfg.PasswordFile = append(trust, n.cfg.Access...), ""
	return err
}

// markDataDir keeps checkPasswordFile from trusting local clients after the password file has been deleted.
func (n *Node) markDataDir(context.Context) error {
	if n.cfg.PasswordFile == "" {
		return nil
	}
	return n.dir.RequirePassword()
}

// setFirstPassword runs before clients are admitted, so that a ready node accepts the password. If the file or the oracle
// is unavailable, the node serves the other roles and retries in the background.
func (n *Node) setFirstPassword(ctx context.Context) error {
	if n.cfg.PasswordFile == "" {
		return nil
	}
	if err := n.applyPasswordFile(ctx); err != nil {
		n.log.Warn("the superuser has no password yet; retrying", "error", err)
		n.life.run("first password", func(ctx context.Context) {
			for backoff.Sleep(ctx, passwordRetryInterval) {
				if n.applyPasswordFile(ctx) == nil {
					return
				}
			}
		})
	}
	return nil
}

// applyPasswordFile gives the bootstrap role the password in the file, unless the role has one. The oracle rejects the
// change if the role's version is stale, so it never overwrites the password that another node or a client has set.
func (n *Node) applyPasswordFile(ctx context.Context) error {
	role := *n.Catalog().RoleByID(catalog.BootstrapRole)
	if role.Secret != "" {
		return nil
	}
	password, err := readPassword(n.cfg.PasswordFile)
	if err != nil {
		return err
	}
	if role.Secret, err = auth.NewSecret(password); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, leaderWait(n.cfg.Timing))
	defer cancel()
	if err := n.view.Cache.ChangeRoles(ctx, catalog.RoleChange{Set: []catalog.Role{role}}); err != nil {
		if n.view.Cache.Refresh(ctx) == nil && n.Catalog().RoleByID(role.ID).Secret != "" {
			return nil
		}
		return err
	}
	cmp.Or(n.audit, n.log).Info("set the first password", "role", role.Name, "file", n.cfg.PasswordFile)
	return nil
}
