//go:build fault

package crashpoint

import (
	"fmt"
	"os"
	"strings"
	"syscall"
)

// controlFileEnv is the environment variable that holds the path of the control file.
const controlFileEnv = "FAULT_STEP"

// Before marks the point just before a command is sent or a log entry is proposed.
func Before(what any) { at("before", what) }

// After marks the point just after a command was sent or a log entry was proposed.
func After(what any) { at("after", what) }

func at(when string, what any) {
	path := os.Getenv(controlFileEnv)
	if path == "" {
		return
	}
	wanted, err := os.ReadFile(path)
	if err != nil {
		return
	}
	how, step, _ := strings.Cut(strings.TrimSpace(string(wanted)), " ")
	_, name, _ := strings.Cut(fmt.Sprintf("%T", what), ".")
	if step != when+" "+name || os.Remove(path) != nil {
		return // if Remove fails, another goroutine has triggered the fault
	}
	signal := syscall.SIGKILL
	if how == "stop" {
		signal = syscall.SIGSTOP
	}
	_ = syscall.Kill(syscall.Getpid(), signal)
}
