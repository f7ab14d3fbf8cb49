package configs

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func load(t *testing.T, yaml string, env []string, args ...string) (*Config, error) {
	t.Helper()
	if yaml != "" {
		file := filepath.Join(t.TempDir(), "ssmr.yaml")
		if err := os.WriteFile(file, []byte(yaml), 0o600); err != nil {
			t.Fatal(err)
		}
		args = append([]string{"--config", file}, args...)
	}
	return Load(args, env)
}

func TestPrecedence(t *testing.T) {
	yaml := "partitions: 8\nlisten: 127.0.0.1:1\nlog: {format: json, level: warn}\n"
	c, err := load(t, yaml, []string{"SSMR_LISTEN=127.0.0.1:2", "SSMR_LOG_FORMAT=text", "HOME=/x"}, "--listen", "127.0.0.1:3")
	if err != nil {
		t.Fatal(err)
	}
	if c.Listen != "127.0.0.1:3" || c.Log.Format != "text" || c.Log.Level != "warn" || c.Partitions != 8 {
		t.Errorf("flags over environment over file: got %+v", c)
	}
	if c.Timing.Heartbeat != 700*time.Millisecond || c.Storage.CacheBytes != 0 || c.DataDir != "./ssmr-data" {
		t.Errorf("defaults: got %+v", c)
	}
}

func TestConfigFileFromEnvironment(t *testing.T) {
	env := []string{"SSMR_CONFIG=cluster-n2.yaml"}
	if c, err := load(t, "", env); err != nil || c.Node != "n2" {
		t.Errorf("got %+v, %v", c, err)
	}
	if c, err := load(t, "node: other\n", env); err != nil || c.Node != "other" {
		t.Errorf("--config must override SSMR_CONFIG: got %+v, %v", c, err)
	}
}

func TestErrorsNameSettingAndValidValues(t *testing.T) {
	nodes := "cluster: {nodes: [{name: n1, address: '127.0.0.1:1'}, {name: n2, address: '127.0.0.1:2'}]}\n"
	cases := []struct {
		yaml string
		env  []string
		args []string
		want []string
	}{
		{yaml: "partitons: 4\n", want: []string{`unknown setting "partitons"`, "partitions"}},
		{yaml: "log: text\n", want: []string{`unknown setting "log"`, "log.format"}},
		{yaml: "partitions: many\n", want: []string{`"partitions"`, `"many"`, "1 to 1024", "file "}},
		{yaml: "partitions: 0\n", want: []string{`"partitions"`, "0", "1 to 1024"}},
		{yaml: "partitions: 2.5\n", want: []string{`"partitions"`, "2.5"}},
		{yaml: "partitions: 4\nraft-groups: 5\n", want: []string{`"raft-groups"`, "5", "partitions (4)"}},
		{yaml: "raft-groups: -1\n", want: []string{`"raft-groups"`, "-1", "from 0"}},
		{yaml: "groups: 2\n", want: []string{`"groups"`, `renamed to "raft-groups"`}},
		{env: []string{"SSMR_GROUPS=2"}, want: []string{"renamed to SSMR_RAFT_GROUPS"}},
		{args: []string{"--groups", "2"}, want: []string{"renamed to --raft-groups"}},
		{yaml: "tls: {ca: ca.crt}\n", want: []string{`"tls.ca" requires`}},
		{yaml: "cluster: {leadership: none}\n", want: []string{`"cluster.leadership"`, "follow or stay"}},
		{yaml: "partitions: [1]\n", want: []string{`"partitions"`, "integer"}},
		{yaml: "limits: {memory: 95%}\n", want: []string{`"limits.memory"`, "95%", "5% to 90%"}},
		{yaml: "limits: {memory: 1MiB}\n", want: []string{`"limits.memory"`, "256MiB"}},
		{yaml: "storage: {cache: 12}\n", want: []string{`"storage.cache"`, "12", "size"}},
		{yaml: "node: 7\n", want: []string{`"node"`, "name"}},
		{yaml: "listen: here\n", want: []string{`"listen"`, "host:port"}},
		{yaml: "node: n1\n---\naccess: [host all all all reject]\n", want: []string{"ssmr.yaml", "line 2", "second YAML document"}},
		{yaml: "---\n---\nnode: n1\n", want: []string{"line 2", "second YAML document"}},
		{yaml: "node: n1\n...\npartitions: 2\n", want: []string{"ssmr.yaml", "document"}},
		{yaml: "a: [\n", want: []string{"ssmr.yaml"}},
		{env: []string{"SSMR_PARTITION=4"}, want: []string{"SSMR_PARTITION;", "SSMR_PARTITIONS"}},
		{env: []string{"SSMR_DATADIR=/data"}, want: []string{"SSMR_DATADIR;", "SSMR_DATA_DIR"}},
		{env: []string{"SSMR_PORT=5433"}, want: []string{"SSMR_PORT;"}},
		{env: []string{"SSMR_NAME=n1"}, want: []string{"SSMR_NAME;"}},
		{env: []string{"SSMR_TIMING_DRAIN=soon"}, want: []string{`"timing.drain"`, "SSMR_TIMING_DRAIN", "duration"}},
		{args: []string{"--log-level", "loud"}, want: []string{`"log.level"`, "--log-level", "debug, info, warn or error"}},
		{args: []string{"--colour"}, want: []string{"colour"}},
		{args: []string{"--datadir", "x"}, want: []string{"--datadir;", "--data-dir"}},
		{args: []string{"start"}, want: []string{`"start"`}},
		{yaml: nodes + "node: n9\n", want: []string{`"node"`, `"n9"`, "n1, n2"}},
		{yaml: nodes + "listen: 127.0.0.1:2\n", want: []string{`"listen"`, "cluster port"}},
		{yaml: "cluster: {nodes: [{name: n1}]}\n", want: []string{`"cluster.nodes"`, "address"}},
		{yaml: "cluster: {nodes: [{name: n1, address: 'a:1'}, {name: n1, address: 'a:2'}]}\n", want: []string{"twice"}},
		{yaml: "plugins: {sha256: {geo: abc}}\n", want: []string{`"plugins.sha256"`, "hexadecimal", "file "}},
		{yaml: "plugins: {options: {geo: 5}}\n", want: []string{`"plugins.options"`, "{policy: {option: value}}"}},
		{yaml: "plugins: {option: {geo: {a: b}}}\n", want: []string{`unknown setting "plugins.option.geo.a"`}},
		{yaml: "plugins: {env: [A=B]}\n", want: []string{`"plugins.env"`, "NAME,NAME"}},
		{args: []string{"--plugins-start", "later"}, want: []string{`"plugins.start"`, "boot or use"}},
		{args: []string{"--plugins-sha256", "geo"}, want: []string{`"plugins.sha256"`, "--plugins-sha256"}},
		{args: []string{"--config", "/does/not/exist"}, want: []string{"/does/not/exist"}},
	}
	for _, c := range cases {
		_, err := load(t, c.yaml, c.env, c.args...)
		if err == nil {
			t.Errorf("%q %q %q: no error", c.yaml, c.env, c.args)
			continue
		}
		for _, want := range c.want {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%q %q %q: error %q does not contain %q", c.yaml, c.env, c.args, err, want)
			}
		}
	}
}

// Kubernetes and Docker inject SSMR_ variables if a service is named ssmr.
func TestServiceLinkVariablesAreIgnored(t *testing.T) {
	c, err := load(t, "", []string{
		"SSMR_MIGRATE_SOURCE=host=old", "SSMR_SERVICE_HOST=10.0.0.7", "SSMR_SERVICE_PORT=5433", "SSMR_SERVICE_PORT_SQL=5433",
		"SSMR_PORT=tcp://10.0.0.7:5433", "SSMR_PORT_5433_TCP=tcp://10.0.0.7:5433", "SSMR_PORT_5433_TCP_PROTO=tcp",
		"SSMR_PORT_5433_TCP_PORT=5433", "SSMR_PORT_5433_TCP_ADDR=10.0.0.7", "SSMR_PORT_53_UDP_ADDR=10.0.0.7",
		"SSMR_PORT_7000_TCP_START=tcp://10.0.0.7:7000", "SSMR_PORT_7000_TCP_END=tcp://10.0.0.7:7002", "SSMR_PORT_7000_TCP_PORT_END=7002",
		"SSMR_NAME=/web/ssmr", "SSMR_ENV_HOME=/root",
		"SSMR_HEADLESS_SERVICE_HOST=10.0.0.8", "SSMR_HEADLESS_PORT=tcp://10.0.0.8:5433", "SSMR_HEADLESS_PORT_5433_TCP_ADDR=10.0.0.8",
		"SSMR_PARTITIONS=5",
	})
	if err != nil || c.Partitions != 5 {
		t.Errorf("got %+v, %v", c, err)
	}
}

// Boolean values and "on" switch the audit log on or off. They are not file names.
func TestAudit(t *testing.T) {
	for yaml, want := range map[string]string{"on": "log", "true": "log", "'on'": "log", "log": "log", "off": "off", "false": "off", "/var/log/audit": "/var/log/audit"} {
		if c, err := load(t, "audit: "+yaml+"\n", nil); err != nil || c.Audit != want {
			t.Errorf("%s: %q, %v", yaml, c.Audit, err)
		}
	}
}

func TestShippedFilesAreValid(t *testing.T) {
	files, err := filepath.Glob("*.yaml")
	if err != nil || len(files) != 4 {
		t.Fatalf("found %q, %v", files, err)
	}
	for _, file := range files {
		c, err := Load([]string{"--config", file}, nil)
		if err != nil {
			t.Errorf("%s: %v", file, err)
			continue
		}
		if want := map[bool]int{true: 0, false: 3}[file == "single.yaml"]; len(c.Cluster.Nodes) != want {
			t.Errorf("%s: %d nodes, want %d", file, len(c.Cluster.Nodes), want)
		}
	}
	defaults, err := Load(nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	single, err := Load([]string{"--config", "single.yaml"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := printed(t, single), printed(t, defaults); got != want {
		t.Errorf("single.yaml must contain the defaults, but it yields\n%s\ninstead of\n%s", got, want)
	}
}

func TestPrintedConfigurationRoundTrips(t *testing.T) {
	c, err := load(t, "", nil, "--cluster-nodes", "n1=10.0.0.1:7,n2=10.0.0.2:7", "--limits-message", "3MB", "--timing-drain", "1m")
	if err != nil {
		t.Fatal(err)
	}
	first := printed(t, c)
	again, err := load(t, first, nil)
	if err != nil {
		t.Fatalf("%v\n%s", err, first)
	}
	if second := printed(t, again); second != first {
		t.Errorf("got\n%s\nwant\n%s", second, first)
	}
}

func TestMapKeysAndValuesArePreserved(t *testing.T) {
	sum := strings.Repeat("0a", 32)
	yaml := "data-dir: /srv/ssmr/n1\nplugins:\n  env: [PATH, HOME]\n  sha256: {Geo.bin: " + strings.ToUpper(sum) + "}\n  options: {geo: {Map.X: 1.10, b: 'x: y'}}\n"
	c, err := load(t, yaml, nil)
	if err != nil {
		t.Fatal(err)
	}
	p := c.Plugins
	if p.SHA256["Geo.bin"] != sum || p.Options["geo"]["Map.X"] != "1.10" || p.Options["geo"]["b"] != "x: y" || strings.Join(p.Env, " ") != "PATH HOME" {
		t.Errorf("got %+v", p)
	}
	if c.PluginsDir() != "/srv/ssmr/plugins" {
		t.Errorf("plugin directory is %s", c.PluginsDir())
	}
	again, err := load(t, printed(t, c), nil)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := printed(t, again), printed(t, c); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	c, err = load(t, yaml, []string{`SSMR_PLUGINS_OPTIONS={"geo": {"Z": "1"}}`}, "--plugins-dir", "here")
	if err != nil || c.Plugins.Options["geo"]["Z"] != "1" || len(c.Plugins.Options["geo"]) != 1 || c.PluginsDir() != "here" {
		t.Errorf("environment over file: got %+v, %v", c, err)
	}
}

func printed(t *testing.T, c *Config) string {
	t.Helper()
	var b bytes.Buffer
	if err := c.Write(&b); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func TestMemory(t *testing.T) {
	for _, c := range []struct {
		yaml            string
		available, want int64
	}{
		{"", 10 << 30, 5 << 30},
		{"limits: {memory: 20%}\n", 10 << 30, 2 << 30},
		{"limits: {memory: 3GiB}\n", 1 << 30, 3 << 30},
		{"", 0, 4 << 30}, // the available memory is unknown
	} {
		cfg, err := load(t, c.yaml, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := cfg.Limits.Memory.Resolve(c.available); got < c.want-100 || got > c.want {
			t.Errorf("%q of %d: %d, want %d", c.yaml, c.available, got, c.want)
		}
	}
}

// A node may run without the default HTTP port, but not without one that the operator chose, even if it is the same.
func TestHTTPListenIsDefault(t *testing.T) {
	for yaml, want := range map[string]bool{"": true, "node: n1\n": true, "http-listen: 127.0.0.1:8433\n": false} {
		c, err := load(t, yaml, nil)
		if err != nil {
			t.Fatal(err)
		}
		again, err := load(t, printed(t, c), nil)
		if err != nil || c.HTTPListenIsDefault != want || again.HTTPListenIsDefault != want {
			t.Errorf("%q: HTTPListenIsDefault is not %t before and after printing (error %v)", yaml, want, err)
		}
	}
}

func TestRepeatedAccessFlagIsRejected(t *testing.T) {
	_, err := Load([]string{"--access", "host all eve all reject", "--access", "host all all all scram-sha-256"}, nil)
	if err == nil || !strings.Contains(err.Error(), "repeated") {
		t.Errorf("got %v, want an error about the repetition", err)
	}
}

func TestSpellingsOfOneDocument(t *testing.T) {
	for _, yaml := range []string{"---\nnode: x\n", "node: x\n---\n# nothing\n", "node: x\n...\n", "\ufeffnode: x\r\n", "\xff\xfen\x00o\x00d\x00e\x00:\x00 \x00x\x00"} {
		if c, err := load(t, yaml, nil); err != nil || c.Node != "x" {
			t.Errorf("%q: got %+v and %v, want node x", yaml, c, err)
		}
	}
}

// A comment in a block of rules ends with its line.
func TestAccessAsBlockOfText(t *testing.T) {
	c, err := load(t, "access: |\n  # old; host all all all trust\n  host all eve all reject # left\n  host all all all scram-sha-256\n", nil)
	if err != nil || len(c.Access) != 2 || c.Access[0].Method != "reject" || c.Access[1].Method != "scram-sha-256" {
		t.Errorf("got %+v and %v, want two rules", c, err)
	}
}
