package server

import (
	"context"
	"fmt"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/server/upgrade"
)

// openUpgrades checks that this binary supports the cluster's version, and keeps the data directory at that version.
func (n *Node) openUpgrades(context.Context) error {
	n.upgrades = upgrade.New(upgrade.Config{
		Node: n.cfg.Node, DataDirID: n.dir.identity().DataDirID, Supported: format.Supported(), RequireVersion: n.requireVersion,
		Record: n.cache, Transport: n.transport, Logger: n.log.With("part", "upgrade"),
	})
	if err := n.upgrades.Adopt(); err != nil {
		return err
	}
	n.runUntilClosed("version follower", func(ctx context.Context) {
		if err := n.upgrades.Follow(ctx); err != nil {
			n.fail(err)
		}
	})
	return nil
}

// requireVersion implements upgrade.Config.RequireVersion. It always writes the identity, because an earlier attempt
// may have changed it only in memory.
func (n *Node) requireVersion(version int) error {
	n.transport.RequireVersion(version)
	return n.dir.updateIdentity(func(id *nodeIdentity) { id.Format = max(id.Format, version) })
}

// errDataDirVersion returns the error for a data directory whose version this binary does not support.
func errDataDirVersion(path string, version int) error {
	advice := "Use the ssmr-server that wrote the directory; to change versions, run pg_dump against it and load the dump into a new data directory"
	if version > format.Supported().Max {
		advice = "Use a newer ssmr-server; a node cannot be rolled back after an upgrade is finalized"
	}
	return fmt.Errorf("%w. %s", &format.VersionError{Subject: "data directory " + path, Version: version}, advice)
}
