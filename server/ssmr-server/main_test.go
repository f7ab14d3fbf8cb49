package main

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/server/node/version"
)

// outcome holds the exit code, the output and the created files of one invocation.
type outcome struct {
	code           int
	stdout, stderr string
	files          []string
}

// call runs the program in an empty directory.
func call(t *testing.T, environ []string, args ...string) outcome {
	t.Helper()
	dir := t.TempDir()
	t.Chdir(dir)
	var stdout, stderr bytes.Buffer
	o := outcome{code: run(args, environ, &stdout, &stderr)}
	o.stdout, o.stderr = stdout.String(), stderr.String()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		o.files = append(o.files, e.Name())
	}
	return o
}

func TestCommandsThatPrint(t *testing.T) {
	for _, c := range []struct {
		args []string
		want []string
	}{
		{[]string{"version"}, []string{"ssmr-server " + version.String() + "\n"}},
		{[]string{"help"}, []string{"Print the effective configuration", "--data-dir", "--limits-connections", "127.0.0.1:5433"}},
		{[]string{"--help"}, []string{"Print the effective configuration", "--data-dir"}},
		{[]string{"--version"}, []string{"ssmr-server " + version.String() + "\n"}},
		{[]string{"-h"}, []string{"\nLimits flags:\n", "--limits-connections int", "(default 1000)", "--timing-drain duration"}},
		{[]string{"help", "cert", "node"}, []string{"--host"}},
		{[]string{"cert", "help", "node"}, []string{"--host"}},
		{[]string{"completion", "bash"}, []string{"__start_ssmr-server"}},
		{[]string{"config", "--insecure", "-node", "n7", "--database", "-node"}, []string{"insecure: true", "node: n7", `database: "-node"`}},
		{[]string{"config", "--help"}, []string{"--data-dir"}},
		{[]string{"accept-data-loss", "--help"}, []string{"Stop the node first"}},
		{[]string{"config", "--isolation", "REPEATABLE READ"}, []string{"isolation: repeatable read"}},
		{[]string{"config"}, []string{"node: n1\n", "partitions: 4", "heartbeat: 700ms"}},
		{[]string{"config", "--partitions", "7", "--timing-drain=1m"}, []string{"partitions: 7\n", "drain: 1m0s"}},
	} {
		o := call(t, []string{"HOME=/", "SSMR_LISTEN=127.0.0.1:7"}, c.args...)
		if o.code != 0 || o.stderr != "" || len(o.files) > 0 {
			t.Errorf("%v: %+v", c.args, o)
		}
		for _, want := range c.want {
			if !strings.Contains(o.stdout, want) {
				t.Errorf("%v: no %q in %q", c.args, want, o.stdout)
			}
		}
	}
}

// The output of "config" must load as an equivalent configuration file.
func TestConfigOutputRoundTrips(t *testing.T) {
	first := call(t, []string{"SSMR_LOG_LEVEL=warn"}, "config", "--node", "n2", "--cluster-nodes", "n1=127.0.0.1:1,n2=127.0.0.1:2")
	file := filepath.Join(t.TempDir(), "ssmr.yaml")
	if err := os.WriteFile(file, []byte(first.stdout), 0o600); err != nil {
		t.Fatal(err)
	}
	if second := call(t, nil, "config", "--config", file); second.stdout != first.stdout || second.code != 0 {
		t.Errorf("got %+v\nwant %s", second, first.stdout)
	}
}

// A mistake in the command line or the settings prints one line that names the mistake, and creates no files.
func TestUsageErrorsAreOneLine(t *testing.T) {
	file := filepath.Join(t.TempDir(), "ssmr.yaml")
	if err := os.WriteFile(file, []byte("partitions: 4\nlimits: {conections: 3}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		code int
		env  string
		args []string
		want []string
	}{
		{exitUsage, "", []string{"start"}, []string{`unknown command "start"`, "ssmr-server help"}},
		{exitUsage, "", []string{"--colour"}, []string{"colour"}},
		{exitUsage, "", []string{"--groups", "2"}, []string{"renamed to --raft-groups"}},
		{exitUsage, "", []string{"config", "--datadir", "x"}, []string{"did you mean --data-dir?"}},
		{exitUsage, "", []string{"replace"}, []string{"name of a node", "ssmr-server help replace"}},
		{exitUsage, "", []string{"replace", "n1", "n2"}, []string{`"n2"`}},
		{exitUsage, "", []string{"quarantine", "redo"}, []string{`unknown command "redo"`}},
		{exitUsage, "", []string{"completion", "csh"}, []string{`unknown command "csh"`}},
		{exitUsage, "", []string{"demo", "--rate", "-1"}, []string{"--rate", "ssmr-server help demo"}},
		{exitUsage, "", []string{"demo", "--grow", "--rate", "0"}, []string{"--rate must be at least"}},
		{exitUsage, "", []string{"demo", "--port", "0"}, []string{"--port"}},
		{exitUsage, "", []string{"demo", "node", file}, []string{"not the configuration file of a demo"}},
		{exitUsage, "", []string{"cert", "node"}, []string{"name of a node"}},
		{exitUsage, "", []string{"cert", "ca", "--days", "0"}, []string{"--days"}},
		{exitUsage, "", []string{"cert", "client", "ada", "--host", "x"}, []string{"--host"}},
		{exitUsage, "", []string{"--partitions"}, []string{"partitions"}},
		{exitConfig, "", []string{"--partitions", "0"}, []string{"partitions", "1 to 1024"}},
		{exitConfig, "", []string{"--node", "a b"}, []string{"node", "letters"}},
		{exitConfig, "", []string{"--listen", "5433"}, []string{"listen", "host:port"}},
		{exitUsage, "", []string{"stray", "--partitions", "1"}, []string{`"stray"`}},
		{exitUsage, "", []string{"--partitions", "1", "stray"}, []string{`"stray"`}},
		{exitConfig, "", []string{"config", "--log-level", "loud"}, []string{"log.level", "debug, info, warn or error"}},
		{exitConfig, "SSMR_PARTITION=4", nil, []string{"SSMR_PARTITION", "SSMR_PARTITIONS"}},
		{exitConfig, "SSMR_TIMING_DRAIN=soon", nil, []string{"timing.drain", "soon", "duration"}},
		{exitConfig, "", []string{"--config", file}, []string{"limits.conections", file}},
		{exitConfig, "", []string{"--config", file + ".not"}, []string{file + ".not"}},
		{exitConfig, "", []string{"--cluster-nodes", "n2=127.0.0.1:1,n3=127.0.0.1:2"}, []string{"n1", "cluster.nodes"}},
	} {
		o := call(t, []string{c.env}, c.args...)
		if o.code != c.code || o.stdout != "" || strings.Count(o.stderr, "\n") != 1 || !strings.HasPrefix(o.stderr, "ssmr-server: ") || len(o.files) > 0 {
			t.Errorf("%s %v: %+v", c.env, c.args, o)
		}
		for _, want := range c.want {
			if !strings.Contains(o.stderr, want) {
				t.Errorf("%s %v: no %q in %q", c.env, c.args, want, o.stderr)
			}
		}
	}
}

func TestEveryCommandHasHelp(t *testing.T) {
	for _, cmd := range documentedCommands(newRootCommand(nil, io.Discard, io.Discard)) {
		o := call(t, nil, append(strings.Fields(cmd.CommandPath())[1:], "--help")...)
		if o.code != 0 || o.stderr != "" || len(o.files) > 0 || !strings.Contains(o.stdout, "Usage:\n  "+cmd.CommandPath()) {
			t.Errorf("%s: %+v", cmd.CommandPath(), o)
		}
	}
}

// Administration commands list only the settings that they use, but accept a node's whole command line.
func TestUnusedSettingsAreHiddenButAccepted(t *testing.T) {
	for _, command := range []string{"quarantine", "quarantine retry", "accept-data-loss", "replace n1"} {
		args := strings.Fields(command)
		if o := call(t, nil, append(args, "--help")...); !strings.Contains(o.stdout, "--config") || strings.Contains(o.stdout, "--limits-memory") {
			t.Errorf("%s --help: %+v", command, o)
		}
		// The command gets past the flags and then fails because there is no node.
		if o := call(t, nil, append(args, "--limits-memory", "1GiB")...); o.code != exitFailure || strings.Count(o.stderr, "\n") != 1 {
			t.Errorf("%s: %+v", command, o)
		}
	}
}

func TestCompletion(t *testing.T) {
	for line, want := range map[string]string{"quar": "quarantine\t", "plugin ver": "verify\t", "--raft": "--raft-groups\t", "--log-format j": "json\n"} {
		if o := call(t, nil, strings.Fields("__complete "+line)...); !strings.Contains(o.stdout, want) {
			t.Errorf("%s: no %q in %+v", line, want, o)
		}
	}
}

func TestCert(t *testing.T) {
	dir := t.TempDir()
	cert := func(args ...string) outcome {
		return call(t, nil, append(append([]string{"cert"}, args...), "--dir", dir)...)
	}
	if o := cert("node", "n1"); o.code != exitFailure || !strings.Contains(o.stderr, "ssmr-server cert ca") {
		t.Errorf("without a certificate authority: %+v", o)
	}
	for _, args := range [][]string{{"ca"}, {"node", "n1", "-host", "db.example.com", "n2"}, {"client", "ada"}} {
		if o := cert(args...); o.code != 0 {
			t.Fatalf("%v: %+v", args, o)
		}
	}
	if o := cert("client", "ada"); o.code != exitFailure || !strings.Contains(o.stderr, "remove it first") {
		t.Errorf("existing certificate: %+v", o)
	}
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "n2.crt"), filepath.Join(dir, "n2.key"))
	if err != nil {
		t.Fatal(err)
	}
	if pair.Leaf.VerifyHostname("db.example.com") != nil || pair.Leaf.VerifyHostname("localhost") == nil {
		t.Errorf("--host must replace the default hosts; got %v", pair.Leaf.DNSNames)
	}
}

func TestPortInUse(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	o := call(t, nil, "--listen", l.Addr().String())
	if o.code != 1 || o.stdout != "" || strings.Count(o.stderr, "\n") != 1 || !strings.Contains(o.stderr, l.Addr().String()) {
		t.Errorf("%+v", o)
	}
}

func TestPluginSimulate(t *testing.T) {
	file := filepath.Join(t.TempDir(), "a.trace")
	text := `{"partitions":[{"id":1},{"id":2}]}
{"table":{"id":1,"name":"t","columns":[{"name":"tenant","type":"text"},{"name":"id","type":"bigint"}],"key":["tenant","id"],"placement":{"policy":"hash","static":true}}}
{"touches":[{"table":1,"kind":"create","key":["a","1"],"values":["a","1"]},{"table":1,"kind":"read","range":["a"]}]}
`
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	args := []string{"plugin", "simulate", "column", "--trace", file, "--table-option", "placement.columns=tenant", "--label", "1:region=eu"}
	if o := call(t, nil, args...); o.code != 0 || o.stderr != "" || !strings.Contains(o.stdout, "1 command in 0s, 2 partitions; 1 table: t") {
		t.Errorf("%+v", o)
	}
	args = append(args, "--json", "--against", "column", "--against-table-option", "placement.columns=id", "--table", "t", "--partitions", "8")
	o := call(t, nil, args...)
	if o.code != 0 || !strings.Contains(o.stdout, `"share_one_partition": 0`) || !strings.Contains(o.stdout, `"share_one_partition": 1`) {
		t.Errorf("%+v", o)
	}
	if o := call(t, nil, "plugin", "simulate", "--trace", file, "column"); o.code != 1 || !strings.Contains(o.stderr, "placement.columns") {
		t.Errorf("without its option: %+v", o)
	}
}

func TestPluginWrongArguments(t *testing.T) {
	for _, args := range [][]string{
		{"init"}, {"init", "a", "b"}, {"init", "--colour", "a"}, {"verify"}, {"verify", "a", "b"}, {"verify", "-option", "x", "a"}, {"dance"},
		{"simulate", "hash"}, {"simulate", "--trace", "x"}, {"simulate", "--trace", "x", "--label", "region=eu", "hash"},
	} {
		o := call(t, nil, append([]string{"plugin"}, args...)...)
		if o.code != 2 || o.stderr == "" || o.stdout != "" || len(o.files) > 0 {
			t.Errorf("%v: %+v", args, o)
		}
	}
	for _, args := range [][]string{{"init", "--help"}, {"verify", "-h"}, {"simulate", "-h"}, {"help"}, {}} {
		if o := call(t, nil, append([]string{"plugin"}, args...)...); o.code != 0 {
			t.Errorf("%v: %+v", args, o)
		}
	}
}

// The unit must restart a node after a crash, which the Go runtime reports with exit code 2.
func TestSystemdGivesUpOnlyOnInvalidSettings(t *testing.T) {
	unit, err := os.ReadFile("../../configs/systemd/ssmr.service")
	if err != nil {
		t.Fatal(err)
	}
	code := call(t, nil, "--partitions", "0").code
	if want := fmt.Sprintf("\nRestartPreventExitStatus=%d\n", code); code == 2 || !strings.Contains(string(unit), want) {
		t.Errorf("an invalid setting gives exit code %d, want a code other than 2 and %q in the unit", code, want)
	}
}
