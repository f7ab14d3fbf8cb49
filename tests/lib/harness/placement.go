package harness

import (
	"bytes"
	"cmp"
	"os"
	"os/exec"
	"sync"
)

// knowsPlacement records for each program whether it has the setting default-placement. Earlier versions reject it.
var knowsPlacement sync.Map

// placementEnviron returns the variable that makes a node spread new tables, so that tests cross partitions. The flag
// --default-placement overrides it for one cluster, and TEST_PLACEMENT=auto for a whole run.
func placementEnviron(program string) []string {
	knows, _ := knowsPlacement.LoadOrStore(program, sync.OnceValue(func() bool {
		help, _ := exec.Command(program, "--help").CombinedOutput() // the start of the node reports any failure
		return bytes.Contains(help, []byte("--default-placement"))
	}))
	if !knows.(func() bool)() {
		return nil
	}
	return []string{"SSMR_DEFAULT_PLACEMENT=" + cmp.Or(os.Getenv("TEST_PLACEMENT"), "hash")}
}
