package harness

import (
	"fmt"
	"os/exec"
)

// FaultTags are the build tags that compile in the fault injection hooks and the planted bugs. The hooks and the
// bugs stay inactive until an environment variable enables them. All tests that need either use these same tags, so
// that their builds share Go's build cache.
const FaultTags = "fault,planted"

// Build builds ssmr-server with the comma-separated build tags and writes it to file.
func Build(file, tags string) error {
	cmd := exec.Command("go", "build", "-tags", tags, "-o", file, "github.com/ssmr/ssmr/server/ssmr-server")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("go build: %w\n%s", err, out)
	}
	return nil
}

// UseBinary makes later starts of the node run the given binary instead of the one that Binary builds.
func (n *Node) UseBinary(program string) { n.program = program }

// Setenv adds variables ("NAME=value") to the environment of later starts.
func (n *Node) Setenv(variables ...string) { n.env = append(n.env, variables...) }

// Pid returns the process ID, or 0 if the node was never started.
func (n *Node) Pid() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cmd == nil || n.cmd.Process == nil {
		return 0
	}
	return n.cmd.Process.Pid
}

// Exited returns a channel that is closed when the most recently started process exits. It returns nil if the node
// was never started.
func (n *Node) Exited() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.exited
}

// LogFile returns the path of the file that holds the node's output across all restarts.
func (n *Node) LogFile() string { return n.log.path }
