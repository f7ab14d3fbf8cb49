package harness

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// UseBinary makes later starts of the node run the given binary instead of the one that Binary builds.
func (n *Node) UseBinary(program string) { n.program = program }

// Setenv adds variables ("NAME=value") to the environment of later starts.
func (n *Node) Setenv(variables ...string) { n.env = append(n.env, variables...) }

// Pid returns the process ID, or 0 if the node has never run as a process of the operating system.
func (n *Node) Pid() int {
	if p, ok := n.latestProcess().(*osProcess); ok {
		return p.cmd.Process.Pid
	}
	return 0
}

// operatingSystem is the Platform of real processes on the loopback interface.
type operatingSystem struct{ t Reporter }

func (o operatingSystem) Addresses(n int) []string { return FreePorts(o.t, n) }

func (operatingSystem) NewMachine(n *Node) Machine { return osMachine{n} }

// osMachine starts a node's program, and injects failures through control files.
type osMachine struct{ n *Node }

func (m osMachine) Launch(args []string, output *os.File) (Process, error) {
	program := m.n.program
	if program == "" {
		program = Binary(m.n.t)
	}
	cmd := exec.Command(program, args...)
	cmd.Stdout, cmd.Stderr = output, output
	cmd.Env = slices.Concat(Environ(), m.n.env)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &osProcess{cmd: cmd, exited: make(chan struct{})}
	go func() {
		_ = cmd.Wait()
		_ = output.Close()
		close(p.exited)
	}()
	return p, nil
}

func (osMachine) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, network, address)
}

// The environment variables that name the control files of a server that was built with the tag fault.
const (
	diskControl  = "FAULT_DISK"
	stepControl  = "FAULT_STEP"
	clockControl = "FAULT_CLOCK"
)

// EnableFaults makes later starts of a real process obey the methods of Faults.
func (n *Node) EnableFaults() {
	for _, variable := range []string{diskControl, stepControl, clockControl} {
		n.Setenv(variable + "=" + n.controlFile(variable))
	}
}

func (n *Node) controlFile(variable string) string { return n.Dir + "." + variable }

// control replaces a control file atomically.
func (m osMachine) control(variable, text string) {
	path := m.n.controlFile(variable)
	if err := errors.Join(os.WriteFile(path+".new", []byte(text), 0o600), os.Rename(path+".new", path)); err != nil {
		m.n.t.Fatal(err)
	}
}

func (m osMachine) SetDisk(mode string) { m.control(diskControl, mode) }

func (m osMachine) SetCrashPoint(text string) { m.control(stepControl, text) }

func (m osMachine) HasCrashPoint() bool {
	info, err := os.Stat(m.n.controlFile(stepControl))
	return err == nil && info.Size() > 0
}

func (m osMachine) SetSkew(wall, physical time.Duration) {
	m.control(clockControl, fmt.Sprintf("%d %d", wall, physical))
}

type osProcess struct {
	cmd    *exec.Cmd
	exited chan struct{}
}

// Signal sends a signal. On Linux, it waits until SIGSTOP has taken effect. The kernel gives the signal to one thread, and
// the others keep running while that one waits for the disk.
func (p *osProcess) Signal(s syscall.Signal) {
	_ = p.cmd.Process.Signal(s)
	if s != syscall.SIGSTOP {
		return
	}
	for deadline := time.Now().Add(stopLimit); hasRunningThread(p.cmd.Process.Pid) && time.Now().Before(deadline); {
		time.Sleep(time.Millisecond)
	}
}

func (p *osProcess) Exited() <-chan struct{} { return p.exited }

func (p *osProcess) ExitCode() int { return p.cmd.ProcessState.ExitCode() }

// stopLimit ends the wait for SIGSTOP, in case another goroutine has resumed the process.
const stopLimit = 5 * time.Second

func hasRunningThread(pid int) bool {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	return slices.ContainsFunc(files, func(name string) bool {
		text, err := os.ReadFile(name)
		return err == nil && !bytes.Contains(text, []byte(") T ")) && !bytes.Contains(text, []byte(") Z "))
	})
}

// PeakMemory returns the peak resident set size of the process in bytes, or 0 if it is not available.
func (n *Node) PeakMemory() int64 {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.Pid()))
	if err != nil {
		return 0
	}
	for line := range strings.Lines(string(text)) {
		var kib int64
		if _, err := fmt.Sscanf(line, "VmHWM: %d kB", &kib); err == nil {
			return kib << 10
		}
	}
	return 0
}

// ProcessorTime returns the CPU time that the process has used since it started, or 0 if it is not available. It is
// accurate to a few hundredths of a second.
func (n *Node) ProcessorTime() time.Duration {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", n.Pid()))
	if err != nil {
		return 0
	}
	fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:])) // skip the command name, which may contain spaces
	if len(fields) < 13 {
		return 0
	}
	user, _ := strconv.Atoi(fields[11])
	system, _ := strconv.Atoi(fields[12])
	return time.Duration(user+system) * (time.Second / 100)
}
