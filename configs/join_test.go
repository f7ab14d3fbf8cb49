package configs

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

func TestJoinSettings(t *testing.T) {
	for args, want := range map[string]string{
		"": `./ssmr-data 127.0.0.1:5433 "" map[]`,
		"--cluster-listen h:1 --labels region=eu,z=A":                                    `./ssmr-data 127.0.0.1:5433 "h:1" map[region:eu z:A]`,
		"--cluster-listen :1 --cluster-advertise h:2":                                    `./ssmr-data 127.0.0.1:5433 "h:2" map[]`,
		"--node n3 --join localhost:5441":                                                `./ssmr-data-n3 127.0.0.1:5435 "127.0.0.1:5443" map[]`,
		"--node n3 --join 127.0.0.1:1 --data-dir d --listen h:1 --cluster-advertise h:2": `d h:1 "h:2" map[]`,
		"--node n3 --join 127.0.0.1:1,h:1":                                               `./ssmr-data 127.0.0.1:5433 "" map[]`,
		"--node other --join 127.0.0.1:1":                                                `./ssmr-data 127.0.0.1:5433 "" map[]`,
		"--join h:1":                                                                     `requires "node"`,
		"--node n2 --join h":                                                             `invalid value "h" for setting "join"`,
		"--labels region":                                                                `invalid value "region" for setting "labels"`,
		"--labels a=1,a=2":                                                               `label "a" is listed twice`,
		"--cluster-listen 0.0.0.0:1":                                                     `set "cluster.advertise"`,
		"--cluster-listen h:0":                                                           "needs a fixed port",
		"--cluster-listen 127.0.0.1:5433":                                                "already the cluster port",
		"--cluster-nodes n1=h:1 --cluster-advertise h:2":                                 `is not the address of node "n1"`,
	} {
		c, err := Load(strings.Fields(args), nil)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprintf("%s %s %q %v", c.DataDir, c.Listen, c.ClusterAddress(), c.Labels)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", args, got, want)
		}
	}
}

// TestUnsetClusterSettings checks that printing a configuration does not turn unset settings into set ones.
func TestUnsetClusterSettings(t *testing.T) {
	for _, args := range [][]string{nil, {"--labels", ""}, {"--labels", "Zone.name=1", "--partitions", "4", "--node", "x", "--join", "a:1,b:2"}} {
		c, err := Load(args, nil)
		if err != nil {
			t.Fatal(err)
		}
		if (c.Labels == nil) != (args == nil) || c.PartitionsIsDefault != (len(args) <= 2) {
			t.Errorf("%q: labels %#v, default partitions %t", args, c.Labels, c.PartitionsIsDefault)
		}
		var text bytes.Buffer
		file := filepath.Join(t.TempDir(), "ssmr.yaml")
		if err := c.Write(&text); err != nil {
			t.Fatal(err)
		} else if err := os.WriteFile(file, text.Bytes(), 0o600); err != nil {
			t.Fatal(err)
		}
		if again, err := Load([]string{"--config", file}, nil); err != nil || !reflect.DeepEqual(again, c) {
			t.Errorf("%q: after printing: %+v, %v", args, again, err)
		}
	}
}
