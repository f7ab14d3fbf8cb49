package server

import (
	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/partitions"
	"github.com/ssmr/ssmr/server/cluster/clusterview"
	"github.com/ssmr/ssmr/server/node/rpc"
)

// These methods serve the tests of package server_test. They cannot be in this package, because testcluster imports it.

func (n *Node) ChangeLog() *changelog.Log { return n.replicas.changes }

func (n *Node) PartitionClient() *partitions.Client { return n.replicas.client }

func (n *Node) View() *clusterview.View { return n.view }

func (n *Node) Peers() *rpc.Peers { return n.peers }

// SettingsFor returns the node's settings with another path to its data directory.
func (n *Node) SettingsFor(dir string) *configs.Config {
	cfg := n.cfg.Config
	cfg.DataDir = dir
	return &cfg
}

// OnClose adds a component that closes before all others.
func (n *Node) OnClose(f func() error) { n.life.onClose("test component", f) }
