//go:build integration

package applications

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// useKine stores Kubernetes-style keys through kine, which implements the etcd API on a SQL database.
func useKine(t *testing.T, db database) {
	address := harness.FreePorts(t, 1)[0]
	server := exec.Command("kine", "--endpoint", db.url, "--listen-address", address, "--metrics-bind-address", "0")
	var log strings.Builder
	server.Stdout, server.Stderr = &log, &log
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = server.Process.Kill()
		_ = server.Wait()
		if t.Failed() {
			t.Logf("kine output:\n%s", log.String())
		}
	})
	etcd := func(input string, args ...string) string {
		t.Helper()
		return run(t, input, "etcdctl", append([]string{"--endpoints=" + address, "--command-timeout=60s"}, args...)...)
	}
	poll.NoError(t, "kine responds", func() error {
		return exec.Command("etcdctl", "--endpoints="+address, "--command-timeout=5s", "get", "/none").Run()
	})
	// put writes a value if the key is still at the given revision. Revision 0 means that the key must not exist.
	put := func(key, value string, revision int64) string {
		t.Helper()
		otherwise := ""
		if revision > 0 {
			otherwise = "get " + key + "\n"
		}
		return etcd(fmt.Sprintf("mod(%q) = \"%d\"\n\nput %s %s\n\n%s\n", key, revision, key, value, otherwise), "txn")
	}
	revision := func(key string) int64 {
		t.Helper()
		var got struct {
			Kvs []struct {
				Revision int64 `json:"mod_revision"`
			}
		}
		if err := json.Unmarshal([]byte(etcd("", "get", key, "-w", "json")), &got); err != nil || len(got.Kvs) != 1 {
			t.Fatalf("%s: %v, %v", key, got, err)
		}
		return got.Kvs[0].Revision
	}
	db.repeat(func(round int) {
		pods := fmt.Sprintf("/pods/%d/", round)
		for i := range 5 {
			contains(t, put(fmt.Sprint(pods, i), "new", 0), "SUCCESS")
		}
		first := revision(pods + "0")
		db.lose()
		contains(t, put(pods+"0", "running", first), "SUCCESS")
		contains(t, put(pods+"0", "lost", first), "FAILURE", "running")
		contains(t, etcd(fmt.Sprintf("mod(%[1]q) = \"%[2]d\"\n\ndel %[1]s\n\nget %[1]s\n\n", pods+"1", revision(pods+"1")), "txn"), "SUCCESS")
		if got, want := etcd("", "get", "--prefix", pods), fmt.Sprintf("%[1]s0\nrunning\n%[1]s2\nnew\n%[1]s3\nnew\n%[1]s4\nnew\n", pods); got != want {
			t.Errorf("the keys are\n%swant\n%s", got, want)
		}
	})
}
