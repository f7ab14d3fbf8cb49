package verify

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/plugins/host/hosttest"
)

func TestWrongOptionFails(t *testing.T) {
	t.Parallel()
	report, err := Run(context.Background(), Config{
		Program: hosttest.InstallPlugin(t, t.TempDir(), "none"), Deadline: 5 * time.Second, TableOptions: map[string]string{"no.such": "nonsense"},
	})
	if err != nil {
		t.Fatal(err)
	}
	if report.OK() {
		t.Fatal("an invalid option passed verification")
	}
}

func TestNoPolicyFails(t *testing.T) {
	path := filepath.Join(t.TempDir(), "script")
	if err := os.WriteFile(path, []byte("#!/bin/sh\necho hello\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	report, err := Run(context.Background(), Config{Program: path})
	if err != nil {
		t.Fatal(err)
	}
	if report.OK() || len(report.Checks) != 1 {
		t.Fatalf("a script passed verification: %+v", report)
	}
}

func TestTableFlags(t *testing.T) {
	for _, c := range []struct{ columns, key, group, want string }{
		{"", "", "room", "amount numeric, room text; its key is room, id; rows with the same room"},
		{"", "tenant, id", "", "amount numeric; its key is tenant, id"},
		{"id bigint, total numeric(12,2), shop text", "", "shop", "numeric(12,2), shop text; its key is shop, id;"},
		{"a text, b text", "a, b", "b", "its key is b, a;"},
		{"id bigint", "", "room", `placement group column "room" does not exist`},
		{"id bigint", "id, id", "", "more than once"},
		{"", "", ",", "is empty"},
		{"id", "", "", "has no type"},
	} {
		table, err := ParseTable(c.columns, c.key, c.group)
		got := describe(table, nil)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
