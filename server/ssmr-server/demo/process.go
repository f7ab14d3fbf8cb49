package demo

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
)

// process is one run of a node's program.
type process struct {
	cmd    *exec.Cmd
	ready  chan struct{} // closed when the node has printed its startup banner
	exited chan struct{}
}

// startProcess starts a node and appends its log to logFile.
func startProcess(command, environ []string, logFile string) (*process, error) {
	log, err := os.OpenFile(logFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	p := &process{cmd: exec.Command(command[0], command[1:]...), ready: make(chan struct{}), exited: make(chan struct{})}
	p.cmd.Env, p.cmd.Stderr = environ, log
	// The banner proves that this process owns the client port. A successful connection would not.
	p.cmd.Stdout = notifyingWriter(sync.OnceFunc(func() { close(p.ready) }))
	// A separate process group keeps the terminal's Ctrl-C from reaching the node before the demo.
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	// cmd holds the pipe open until Wait returns. See AwaitParentExit.
	if _, err := p.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	if err := p.cmd.Start(); err != nil {
		return nil, err
	}
	go func() {
		_ = p.cmd.Wait() // status reports the outcome
		close(p.exited)
	}()
	return p, nil
}

func (p *process) pid() int { return p.cmd.Process.Pid }

// status describes how the process ended. Call it only after exited is closed.
func (p *process) status() string { return p.cmd.ProcessState.String() }

func (p *process) kill() {
	_ = p.cmd.Process.Kill() // fails if the process has already exited
	<-p.exited
}

// notifyingWriter is an io.Writer that discards the data and calls the function.
type notifyingWriter func()

func (notify notifyingWriter) Write(data []byte) (int, error) {
	notify()
	return len(data), nil
}

// CheckConfigFile fails unless file is in the directory of a demo. It keeps AwaitParentExit from deleting other data.
func CheckConfigFile(file string) error {
	if !strings.HasPrefix(filepath.Base(filepath.Dir(file)), dirPrefix) {
		return fmt.Errorf("%s is not the configuration file of a demo", file)
	}
	return nil
}

// AwaitParentExit runs in a node's process, and blocks until the demo that started the node has died. It then removes
// the demo's directory, and the caller must exit. configFile must have passed CheckConfigFile.
func AwaitParentExit(stdin io.Reader, configFile string) {
	_, _ = io.Copy(io.Discard, stdin)
	// An attempt fails if a node that is still running creates a file during the removal.
	const attempts = 10
	for range attempts {
		if os.RemoveAll(filepath.Dir(configFile)) == nil {
			return
		}
	}
}
