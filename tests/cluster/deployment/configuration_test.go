package deployment

import (
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/security/auth"
)

// remoteHost is reserved for documentation (RFC 5737), so it is neither loopback nor an address of this machine.
const remoteHost = "203.0.113.77"

// forEachNode calls f with the configuration of each node of each platform. Its paths start with root.
func forEachNode(t *testing.T, f func(t *testing.T, n node, cfg *configs.Config, root string)) {
	forEachPlatform(t, func(t *testing.T, d deployment) {
		for _, n := range d.nodes {
			root := t.TempDir()
			_, _, cfg := n.install(t, root)
			if want := max(1, len(cfg.Cluster.Nodes)); len(d.nodes) != want {
				t.Fatalf("the platform runs %d nodes, but the configuration has %d", len(d.nodes), want)
			}
			f(t, n, cfg, root)
		}
	})
}

func TestPortsMatchConfiguration(t *testing.T) {
	exposed := strings.Fields(find(t, readFile(t, "Dockerfile"), `^EXPOSE (.*)`))
	forEachNode(t, func(t *testing.T, n node, cfg *configs.Config, _ string) {
		var ports []string
		for _, address := range []string{cfg.Listen, cfg.HTTPListen, cfg.Cluster.Listen} {
			if address != "" && (address != ":"+portOf(address) || !slices.Contains(exposed, portOf(address))) {
				t.Errorf("%s listens on %s instead of on every interface and one of the ports %v", cfg.Node, address, exposed)
			}
			ports = append(ports, portOf(address))
		}
		for _, port := range n.ports {
			if !slices.Contains(ports, port) {
				t.Errorf("%s does not listen on the forwarded port %q", cfg.Node, port)
			}
		}
		for _, probe := range []*url.URL{n.live, n.ready} {
			if probe != nil && probe.Port() != portOf(cfg.HTTPListen) {
				t.Errorf("%s serves HTTP on %s, but is probed at %s", cfg.Node, cfg.HTTPListen, probe)
			}
		}
		self := configs.Node{Name: cfg.Node, Address: net.JoinHostPort(n.host, portOf(cfg.Cluster.Listen))}
		if len(cfg.Cluster.Nodes) > 0 && !slices.Contains(cfg.Cluster.Nodes, self) {
			t.Errorf("cluster.nodes is %v, which lacks %v", cfg.Cluster.Nodes, self)
		}
	})
}

func TestNodesKeepDataAndDrain(t *testing.T) {
	forEachNode(t, func(t *testing.T, n node, cfg *configs.Config, root string) {
		if n.volume == "" || !strings.HasPrefix(cfg.DataDir, root+n.volume+"/") {
			t.Errorf("the data directory %s is not in the volume %q", cfg.DataDir, n.volume)
		}
		if n.stopTimeout != 0 && n.stopTimeout <= cfg.Timing.Drain {
			t.Errorf("%s is killed after %s, but drains for %s", cfg.Node, n.stopTimeout, cfg.Timing.Drain)
		}
	})
}

func TestRemoteClientsNeedPassword(t *testing.T) {
	forEachNode(t, func(t *testing.T, _ node, cfg *configs.Config, _ string) {
		if cfg.Insecure {
			t.Errorf("%s is insecure", cfg.Node)
		}
		client := auth.Client{User: "postgres", Database: "postgres", Address: netip.MustParseAddr(remoteHost), Encrypted: true}
		if rule := cfg.Access.Match(&client); rule == nil || rule.Method != auth.Password {
			t.Errorf("a remote client of %s matches %+v", cfg.Node, rule)
		}
		client.Encrypted = false
		if rule := cfg.Access.Match(&client); rule != nil && len(cfg.Cluster.Nodes) > 0 {
			t.Errorf("a remote client of %s without TLS matches %q", cfg.Node, rule.Text)
		}
	})
}

func wantAuthentication(t *testing.T, cfg *configs.Config) {
	t.Helper()
	if cfg.PasswordFile == "" || slices.ContainsFunc(cfg.Access, func(r auth.Rule) bool { return r.Method == auth.Trust }) {
		t.Errorf("%s has the password file %q and the rules %v, want a file and no trust rule", cfg.Node, cfg.PasswordFile, cfg.Access)
	}
}

func TestNoClientIsTrusted(t *testing.T) {
	forEachNode(t, func(t *testing.T, _ node, cfg *configs.Config, _ string) { wantAuthentication(t, cfg) })
	_, _, cfg := node{env: imageEnvironment(t)}.install(t, t.TempDir()) // a container whose arguments replace CMD
	wantAuthentication(t, cfg)
}

func TestImageHasTheModulesGoVersion(t *testing.T) {
	image, module := find(t, readFile(t, "Dockerfile"), `^FROM docker\.io/library/golang:([\d.]+)`), find(t, readFile(t, "go.mod"), `^go (\d+\.\d+)`)
	if image != module {
		t.Errorf("the Dockerfile uses Go %s, but go.mod asks for %s", image, module)
	}
}
