package harness

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
)

// Binary returns the path of an ssmr-server without build tags. If the environment variable SSMR_BINARY is set, Binary
// returns that path instead.
func Binary(t Reporter) string {
	t.Helper()
	if given := os.Getenv("SSMR_BINARY"); given != "" {
		return given
	}
	return Build(t)
}

// FaultBinary returns the path of an ssmr-server that has the fault injection hooks and the planted bugs. They stay
// inactive until an environment variable enables them.
func FaultBinary(t Reporter) string {
	t.Helper()
	return Build(t, "-tags", "fault,planted")
}

// builds maps build flags to a function that returns the result of cachedServer for them.
var builds sync.Map

// Build returns the path of an ssmr-server that was built with the given flags of the go command. All test processes
// share the file, so the caller must not change it.
func Build(t Reporter, flags ...string) string {
	t.Helper()
	build, _ := builds.LoadOrStore(strings.Join(flags, " "), sync.OnceValues(func() (string, error) { return cachedServer(flags) }))
	path, err := build.(func() (string, error))()
	if err != nil {
		t.Fatalf("could not build ssmr-server: %v", err)
	}
	return path
}

// cachedServer returns the path of the server in Go's build cache. Unlike "go build", "go run" keeps the executables
// that it links there, under a hash of their sources and flags. So the server is linked once, and is never stale.
func cachedServer(flags []string) (string, error) {
	root, err := moduleRoot()
	if err != nil {
		return "", err
	}
	// Without the lock, two processes could both link the server, and one could execute it while the other writes it.
	lock, err := os.Open(root)
	if err != nil {
		return "", err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return "", fmt.Errorf("could not lock %s: %w", root, err)
	}
	args := append(append([]string{"run", "-exec", "echo"}, flags...), "github.com/ssmr/ssmr/server/ssmr-server")
	for range 2 { // the run that links the server prints the path of a temporary copy
		if path, err := goOutput(args...); err != nil || exists(path) {
			return path, err
		}
	}
	return "", errors.New("the build cache does not keep executables")
}

func moduleRoot() (string, error) { return goOutput("list", "-m", "-f", "{{.Dir}}") }

// goOutput runs the go command and returns the line that it prints.
func goOutput(args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.Command("go", args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", cmd, err, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}
