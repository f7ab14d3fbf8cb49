// Package ports resolves the addresses that a node listens on and loads its certificates. It rejects a configuration
// that would admit other machines without authentication.
package ports

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"strings"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/security/auth"
	"github.com/ssmr/ssmr/internal/security/certs"
)

// Port is a TCP address that the node listens on. Its host name is resolved only once, so the address that is
// checked for exposure is the address that is bound.
type Port struct {
	name    string                                     // for messages; includes the configuration key
	Address *net.TCPAddr                               // nil if the node does not listen on this port
	listen  func(address string) (net.Listener, error) // nil means package net
}

// Listen binds the port.
func (p Port) Listen() (l net.Listener, err error) {
	if p.listen != nil {
		l, err = p.listen(p.Address.String())
	} else {
		l, err = net.ListenTCP("tcp", p.Address)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", p.name, err)
	}
	return l, nil
}

// Exposed reports whether other machines may be able to connect. An empty host binds every interface.
func (p Port) Exposed() bool { return p.Address != nil && !p.Address.IP.IsLoopback() }

// Ports contains all TCP ports of a node.
type Ports struct {
	SQL, Cluster, HTTP, Debug Port
	Certificates              *certs.Reloader // nil if TLS is off
}

// ListenWith sets the function that binds the ports. nil means package net.
func (p *Ports) ListenWith(listen func(address string) (net.Listener, error)) {
	for _, port := range []*Port{&p.SQL, &p.Cluster, &p.HTTP, &p.Debug} {
		port.listen = listen
	}
}

// resolvePorts resolves the addresses that a configuration asks the node to listen on.
func resolvePorts(cfg *configs.Config) (p Ports, err error) {
	resolve := func(what, key, address string) Port {
		out := Port{name: fmt.Sprintf("%s (setting %q)", what, key)}
		if err == nil {
			if out.Address, err = net.ResolveTCPAddr("tcp", address); err != nil {
				err = fmt.Errorf("%s: %w", out.name, err)
			}
		}
		return out
	}
	p.SQL = resolve("address for clients", "listen", cfg.Listen)
	switch {
	case cfg.Cluster.Listen != "":
		p.Cluster = resolve("cluster port", "cluster.listen", cfg.Cluster.Listen)
	case len(cfg.Cluster.Nodes) > 0:
		p.Cluster = resolve("cluster port", "cluster.nodes", cfg.ClusterAddress())
	case cfg.Cluster.Advertise != "":
		p.Cluster = resolve("cluster port", "cluster.advertise", cfg.Cluster.Advertise)
	}
	if cfg.HTTPListen != "" {
		p.HTTP = resolve("HTTP port", "http-listen", cfg.HTTPListen)
	}
	if cfg.DebugListen != "" {
		p.Debug = resolve("address for profiles", "debug-listen", cfg.DebugListen)
	}
	return p, err
}

// risks describes each way in which other machines could use the node without authentication. The HTTP port adds
// none, because its metrics and probes contain no user data, and everything else on it requires a login.
func (p *Ports) risks(rules auth.Rules, certificates bool) (risks []string) {
	for i := range rules {
		if r := &rules[i]; p.SQL.Exposed() && r.TrustsRemoteClients() {
			risks = append(risks, fmt.Sprintf("clients on other machines need no password (change \"trust\" to \"scram-sha-256\" in rule %q of setting \"access\")", r.Text))
		}
	}
	if p.Cluster.Exposed() && !certificates {
		risks = append(risks, fmt.Sprintf("the %s listens on %s without certificates, so anyone who reaches it can read and change all data"+
			" (create certificates with \"ssmr-server cert\" and set --tls-dir)", p.Cluster.name, p.Cluster.Address))
	}
	if p.Debug.Exposed() {
		risks = append(risks, fmt.Sprintf("the %s is %s, so other machines can profile the process without authentication (use a loopback address)", p.Debug.name, p.Debug.Address))
	}
	return risks
}

// New loads the certificates and resolves the ports, without binding them. It fails if a port would admit other machines
// without authentication, unless the configuration allows that.
func New(cfg *configs.Config, log *slog.Logger) (*Ports, error) {
	certificates, err := LoadCertificates(cfg, log.With("part", "tls"))
	if err != nil {
		return nil, err
	}
	p, err := resolvePorts(cfg)
	if err != nil {
		return nil, err
	}
	p.Certificates = certificates
	risks := p.risks(cfg.Access, certificates != nil)
	if len(risks) > 0 && !cfg.Insecure {
		return nil, fmt.Errorf("%s; to accept this risk instead, use --insecure", strings.Join(risks, "; "))
	}
	for _, r := range risks {
		log.Warn("insecure: " + r)
	}
	return &p, nil
}

// LoadCertificates loads the node's TLS certificates. It returns nil if TLS is off.
func LoadCertificates(cfg *configs.Config, log *slog.Logger) (*certs.Reloader, error) {
	ca, certificate, key, ok := cfg.TLSFiles()
	if !ok {
		return nil, nil
	}
	reloader, err := certs.Load(certs.Files{CA: ca, Certificate: certificate, Key: key}, log)
	if err != nil {
		return nil, fmt.Errorf("could not load TLS certificates (settings \"tls\"): %w", err)
	}
	return reloader, nil
}

// ServerTLS returns the source of the TLS configuration for each connection of a client, or nil if TLS is off.
func (p *Ports) ServerTLS() func() *tls.Config {
	if p.Certificates == nil {
		return nil
	}
	return func() *tls.Config { return p.Certificates.ServerConfig(tls.VerifyClientCertIfGiven) }
}

// ConnectAddress returns the host and port at which a client on this machine reaches a listener.
func ConnectAddress(listener net.Addr) (host, port string) {
	host, port, _ = net.SplitHostPort(listener.String())
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
		host = "127.0.0.1"
	}
	return host, port
}
