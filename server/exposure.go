package server

import (
	"context"
	"fmt"
	"net"
	"strings"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/auth"
)

// listenPort is a TCP address that the node listens on. Its host name is resolved only once, so the address that is
// checked for exposure is the address that is bound.
type listenPort struct {
	name    string       // for messages; includes the configuration key
	address *net.TCPAddr // nil if the node does not listen on this port
}

// listen binds the port.
func (p listenPort) listen() (net.Listener, error) {
	l, err := net.ListenTCP("tcp", p.address)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", p.name, err)
	}
	return l, nil
}

// exposed reports whether other machines may be able to connect. An empty host binds every interface.
func (p listenPort) exposed() bool { return p.address != nil && !p.address.IP.IsLoopback() }

// listenPorts contains all TCP ports of a node.
type listenPorts struct{ sql, cluster, http, debug listenPort }

// resolvePorts resolves the addresses that a configuration asks the node to listen on.
func resolvePorts(cfg *configs.Config) (p listenPorts, err error) {
	resolve := func(what, key, address string) listenPort {
		out := listenPort{name: fmt.Sprintf("%s (setting %q)", what, key)}
		if err == nil {
			if out.address, err = net.ResolveTCPAddr("tcp", address); err != nil {
				err = fmt.Errorf("%s: %w", out.name, err)
			}
		}
		return out
	}
	p.sql = resolve("address for clients", "listen", cfg.Listen)
	switch {
	case cfg.Cluster.Listen != "":
		p.cluster = resolve("cluster port", "cluster.listen", cfg.Cluster.Listen)
	case len(cfg.Cluster.Nodes) > 0:
		p.cluster = resolve("cluster port", "cluster.nodes", cfg.ClusterAddress())
	case cfg.Cluster.Advertise != "":
		p.cluster = resolve("cluster port", "cluster.advertise", cfg.Cluster.Advertise)
	}
	if cfg.HTTPListen != "" {
		p.http = resolve("HTTP port", "http-listen", cfg.HTTPListen)
	}
	if cfg.DebugListen != "" {
		p.debug = resolve("address for profiles", "debug-listen", cfg.DebugListen)
	}
	return p, err
}

// risks describes each way in which other machines could use the node without authentication. The HTTP port adds
// none, because its metrics and probes contain no user data, and everything else on it requires a login.
func (p listenPorts) risks(rules auth.Rules, certificates bool) (risks []string) {
	for i := range rules {
		if r := &rules[i]; p.sql.exposed() && r.TrustsRemoteClients() {
			risks = append(risks, fmt.Sprintf("clients on other machines need no password (change \"trust\" to \"scram-sha-256\" in rule %q of setting \"access\")", r.Text))
		}
	}
	if p.cluster.exposed() && !certificates {
		risks = append(risks, fmt.Sprintf("the %s listens on %s without certificates, so anyone who reaches it can read and change all data"+
			" (create certificates with \"ssmr-server cert\" and set --tls-dir)", p.cluster.name, p.cluster.address))
	}
	if p.debug.exposed() {
		risks = append(risks, fmt.Sprintf("the %s is %s, so other machines can profile the process without authentication (use a loopback address)", p.debug.name, p.debug.address))
	}
	return risks
}

// checkExposure resolves the node's ports. It fails if one of them would admit other machines without authentication,
// unless the configuration allows that.
func (n *Node) checkExposure(context.Context) (err error) {
	if n.ports, err = resolvePorts(&n.cfg.Config); err != nil {
		return err
	}
	risks := n.ports.risks(n.cfg.Access, n.certs != nil)
	if len(risks) > 0 && !n.cfg.Insecure {
		return fmt.Errorf("%s; to accept this risk instead, use --insecure", strings.Join(risks, "; "))
	}
	for _, r := range risks {
		n.log.Warn("insecure: " + r)
	}
	return nil
}
