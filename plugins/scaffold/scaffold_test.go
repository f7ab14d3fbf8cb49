package scaffold

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestInvalidArguments(t *testing.T) {
	full := t.TempDir()
	if err := os.WriteFile(filepath.Join(full, "x"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		cfg  Config
		want string
	}{
		{Config{}, "directory is required"},
		{Config{Dir: full, Name: "shop"}, "is not empty"},
		{Config{Dir: filepath.Join(t.TempDir(), "1shop")}, `"1shop"`},
		{Config{Dir: t.TempDir(), Name: "no-minus"}, `"no-minus"`},
		{Config{Dir: t.TempDir(), Name: "hash"}, "built-in"},
		{Config{Dir: t.TempDir(), Name: "shop", Module: "two words"}, "valid module path"},
	} {
		if _, err := Write(context.Background(), c.cfg); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: error %v, want one with %q", c.cfg, err, c.want)
		}
	}
	if entries, err := os.ReadDir(full); err != nil || len(entries) != 1 {
		t.Errorf("a directory that is not empty was written into: %v %v", entries, err)
	}
}

func TestCheckout(t *testing.T) {
	s, err := Checkout(filepath.Join("..", ".."))
	if err != nil {
		t.Fatal(err)
	}
	files, err := render(&Result{Name: "shop", Program: "shop-policy", Module: "example.com/shop", Source: s})
	if err != nil || !strings.Contains(string(files["go.mod"]), "replace github.com/ssmr/ssmr/plugins/placement => \""+s.Checkout) {
		t.Errorf("%s\n%v", files["go.mod"], err)
	}
	if _, err := Checkout(t.TempDir()); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("an empty directory is a checkout: %v", err)
	}
	other := t.TempDir()
	if err := os.WriteFile(filepath.Join(other, "go.mod"), []byte("module example.com/other\n\ngo 1.26\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Checkout(other); err == nil {
		t.Error("another module counts as a checkout")
	}
}
