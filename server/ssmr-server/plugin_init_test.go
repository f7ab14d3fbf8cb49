//go:build integration

package main

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/plugins/host/hosttest"
)

// TestPluginInit follows the steps of a plugin author: init, build and verify.
func TestPluginInit(t *testing.T) {
	hosttest.FetchModuleGraph(t)
	t.Setenv("GOPROXY", "off")
	t.Setenv("GOSUMDB", "off")
	dir := filepath.Join(t.TempDir(), "shop")
	o := call(t, nil, "plugin", "init", dir)
	if o.code != 0 || o.stderr != "" || !strings.Contains(o.stdout, "policy shop") {
		t.Fatalf("%+v", o)
	}
	cmd := exec.Command("go", "build", "-o", "shop-policy", ".")
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	o = call(t, nil, "plugin", "verify", "-deadline", "5s", filepath.Join(dir, "shop-policy"), "-table-option", "shop.column=tenant")
	if o.code != 0 || !strings.Contains(o.stdout, "checks passed") {
		t.Errorf("%+v", o)
	}
	if o = call(t, nil, "plugin", "init", dir); o.code != 1 || !strings.Contains(o.stderr, "not empty") {
		t.Errorf("non-empty directory: %+v", o)
	}
}
