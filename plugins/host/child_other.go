//go:build !linux

package host

import (
	"os"
	"os/exec"
)

// setProcessGroup does nothing on this platform. The plugin detects the server's death by EOF on its standard
// input.
func setProcessGroup(*exec.Cmd) {}

// killProcessGroup kills only the process itself on this platform.
func killProcessGroup(p *os.Process) { _ = p.Kill() }

// awaitExit is not supported on this platform and returns false.
func awaitExit(int) bool { return false }

// raiseOOMScore does nothing on this platform.
func raiseOOMScore(int) {}
