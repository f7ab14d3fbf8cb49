package ports

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/security/auth"
)

// TestExposureFollowsBoundAddress checks every port with every way of writing an address.
func TestExposureFollowsBoundAddress(t *testing.T) {
	trustAll, err := auth.Parse([]string{"host all all all trust"})
	if err != nil {
		t.Fatal(err)
	}
	const loopback, remote = "127.0.0.1:5441", "192.0.2.1:5441"
	cluster := func(c *configs.Config, advertised, bound string) {
		c.Cluster.Nodes, c.Cluster.Listen = []configs.Node{{Name: c.Node, Address: advertised}}, bound
	}
	for _, tt := range []struct {
		key       string
		configure func(c *configs.Config, address string)
	}{
		{"access", func(c *configs.Config, address string) { c.Listen = address }},
		{"debug-listen", func(c *configs.Config, address string) { c.DebugListen = address }},
		{"cluster.nodes", func(c *configs.Config, address string) { cluster(c, address, "") }},
		{"cluster.listen", func(c *configs.Config, address string) { cluster(c, loopback, address) }},
		{"cluster.listen", func(c *configs.Config, address string) { cluster(c, remote, address) }},
	} {
		for host, exposed := range map[string]bool{
			"127.0.0.1": false, "127.8.9.1": false, "[::1]": false, "[::ffff:127.0.0.1]": false, "localhost": false,
			"": true, "0.0.0.0": true, "[::]": true, "192.0.2.1": true, "[2001:db8::1]": true, "[fe80::1%lo]": true,
		} {
			cfg := configs.Config{Node: "n1", Listen: loopback}
			tt.configure(&cfg, host+":5441")
			p, err := resolvePorts(&cfg)
			if err != nil {
				t.Fatal(err)
			}
			for _, certificates := range []bool{false, true} {
				want := exposed && !(certificates && strings.HasPrefix(tt.key, "cluster."))
				risks := strings.Join(p.risks(trustAll, certificates), "; ")
				if want && !strings.Contains(risks, `"`+tt.key+`"`) || !want && risks != "" {
					t.Errorf("%s on host %q, certificates %t: risks %q, want a risk: %t", tt.key, host, certificates, risks, want)
				}
			}
		}
	}
}
