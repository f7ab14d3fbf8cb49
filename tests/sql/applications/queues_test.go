//go:build integration

package applications

import (
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
)

// useRiver runs the River job queue through the program in testdata/river, with clients on all nodes.
func useRiver(t *testing.T, db database) {
	run(t, "", "river-driver", slices.Concat([]string{"migrate"}, db.urls)...)
	workAndManage(t, db, "river-driver")
}

// useGraphileWorker installs graphile-worker's schema with its command, and then runs the script in
// testdata/graphile-worker, with workers on all nodes.
func useGraphileWorker(t *testing.T, db database) {
	run(t, "", "graphile-worker", "--connection", db.url, "--schema-only")
	command, err := exec.LookPath("graphile-worker")
	if err == nil {
		command, err = filepath.EvalSymlinks(command)
	}
	if err != nil {
		t.Fatal(err)
	}
	// The command is node_modules/graphile-worker/dist/cli.js.
	t.Setenv("NODE_PATH", filepath.Join(filepath.Dir(command), "..", ".."))
	workAndManage(t, db, "node", "testdata/graphile-worker/driver.js")
}

// workAndManage runs the step "work" of a job queue's driver on all nodes, loses a node, and runs the step "manage" on
// the other nodes.
func workAndManage(t *testing.T, db database, program string, args ...string) {
	run(t, "", program, slices.Concat(args, []string{"work"}, db.urls)...)
	db.lose()
	survivors := db.urls[:max(1, len(db.urls)-1)]
	run(t, "", program, slices.Concat(args, []string{"manage"}, survivors)...)
}
