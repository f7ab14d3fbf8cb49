package main

import (
	"os"
	"strings"
	"syscall"
)

// monitorAwake is a GODEBUG setting whose side effect keeps the runtime's sysmon thread awake.
// Normally sysmon sleeps while the process is idle, and polls every 20 µs for a while after each
// wakeup. That costs a single client up to a quarter of its statement latency. With this setting,
// sysmon wakes up 100 times per second instead. The scheduler trace is printed once in 24 days.
const monitorAwake = "schedtrace=2147483647"

// keepMonitorAwake re-executes the program with monitorAwake, because the runtime only reads the
// setting at startup. It does nothing if the user has set schedtrace. Child processes do not
// inherit the setting.
func keepMonitorAwake() {
	debug := os.Getenv("GODEBUG")
	if rest, started := strings.CutSuffix(debug, monitorAwake); started {
		if rest = strings.TrimSuffix(rest, ","); rest == "" {
			_ = os.Unsetenv("GODEBUG")
		} else {
			_ = os.Setenv("GODEBUG", rest)
		}
		return
	}
	program, err := os.Executable()
	if err != nil || strings.Contains(debug, "schedtrace=") {
		return
	}
	if debug != "" {
		debug += ","
	}
	if os.Setenv("GODEBUG", debug+monitorAwake) == nil {
		_ = syscall.Exec(program, os.Args, os.Environ()) // on failure, continue without the setting
		_ = os.Setenv("GODEBUG", strings.TrimSuffix(debug, ","))
	}
}
