//go:build !linux

package host

import (
	"os"
	"os/exec"
)

// setProcessGroup does nothing on this platform. The plugin detects the server's death by EOF on its standard
// input.
func ownGroup(*exec.Cmd) {}

// killProcessGroup kills only the process itself on this platform.
func killGroup(p *os.Process) { _ = p.Kill() }

// awaitExit is not supported on this platform and returns false.
func awaitEnd(int) bool { return false }

// raiseOOMScore does nothing on this platform.
func sacrificeFirst(int) {}
