package deployment

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/configs"
)

// runMaintainerScript runs a script of the Debian package in the directory root, without the commands that need privileges.
func runMaintainerScript(t *testing.T, root, name string, args ...string) {
	t.Helper()
	template := find(t, readFile(t, ".goreleaser.yaml"), `src: configs/debian/ssmr.yaml, dst: (/usr/[^,}]+)}`)
	node{files: map[string]string{template: readFile(t, "configs/debian/ssmr.yaml")}}.install(t, root)
	script := "getent() { :; }; chgrp() { :; }; systemctl() { :; }\n" +
		strings.ReplaceAll(relocate(root, readFile(t, "configs/debian/"+name)), template, root+template)
	if out, err := exec.Command("sh", append([]string{"-c", script, name}, args...)...).CombinedOutput(); err != nil {
		t.Fatalf("%s %v: %v\n%s", name, args, err, out)
	}
}

func TestDebianPackageCreatesPassword(t *testing.T) {
	install := func(root string) string {
		runMaintainerScript(t, root, "postinst", "configure")
		cfg, err := configs.Load([]string{"--config", root + "/etc/ssmr/ssmr.yaml"}, nil)
		check(t, err)
		wantAuthentication(t, cfg)
		check(t, os.MkdirAll(cfg.DataDir, 0o700))
		info, err := os.Stat(cfg.PasswordFile)
		check(t, err)
		if info.Mode() != 0o640 {
			t.Errorf("the password file has mode %v, want 0640", info.Mode())
		}
		text, err := os.ReadFile(cfg.PasswordFile)
		check(t, err)
		return find(t, string(text), `\A([0-9a-f]{32})$`)
	}
	root := t.TempDir()
	password := install(root)
	if install(t.TempDir()) == password {
		t.Error("two installations have the same password")
	}
	runMaintainerScript(t, root, "postrm", "purge")
	if install(root) != password {
		t.Error("a purge has kept the data, but not its password")
	}
}

func TestDebianUpgradeKeepsAccessRules(t *testing.T) {
	const path, old = "/etc/ssmr/ssmr.yaml", "access: [host all all localhost trust]\n"
	root := t.TempDir()
	node{files: map[string]string{path: old}}.install(t, root)
	runMaintainerScript(t, root, "postrm", "upgrade", "0.2.0")
	runMaintainerScript(t, root, "postinst", "configure", "0.1.0")
	if got, err := os.ReadFile(root + path); string(got) != old {
		t.Errorf("the configuration is %q (%v), want %q", got, err, old)
	}
}
