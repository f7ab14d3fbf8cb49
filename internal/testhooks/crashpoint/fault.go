//go:build fault

package crashpoint

import (
	"context"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Enabled is true if the build has the tag fault.
const Enabled = true

const (
	// rereadInterval limits how often the points of Commit read the control file.
	rereadInterval = 100 * time.Millisecond
	// signalDelay keeps a goroutine at its crash point while another thread receives the signal.
	signalDelay = 50 * time.Millisecond
)

var process = trigger{path: os.Getenv("FAULT_STEP")}

// enclosingKey is the context key of the protocols that Within has added.
type enclosingKey struct{}

// Within returns a context whose commands are also steps of p. It has no effect on other nodes.
func Within(ctx context.Context, p Protocol) context.Context {
	return context.WithValue(ctx, enclosingKey{}, withEnclosing(ctx, p))
}

func withEnclosing(ctx context.Context, p Protocol) []Protocol {
	enclosing, _ := ctx.Value(enclosingKey{}).([]Protocol)
	return append([]Protocol{p}, enclosing...)
}

// Before marks the point just before a command is sent or proposed. command is a pointer or a Proposal.
func Before(ctx context.Context, command any) { passCommand(ctx, "before", command) }

// After marks the point just after a command was sent or proposed, even if that failed.
func After(ctx context.Context, command any) { passCommand(ctx, "after", command) }

// Before marks the point just before a step that is not a command. The step's name must be one word.
func (p Protocol) Before(step string) { pass("before", step, p) }

// After marks the point just after a step that is not a command.
func (p Protocol) After(step string) { pass("after", step, p) }

func passCommand(ctx context.Context, when string, command any) {
	if process.path == "" {
		return
	}
	prefix := ""
	if p, ok := command.(Proposal); ok {
		prefix, command = "Propose", p.Command
	}
	name := reflect.TypeOf(command).Elem().Name()
	pass(when, prefix+name, withEnclosing(ctx, commandProtocol(name))...)
}

func pass(when, step string, protocols ...Protocol) {
	if process.path == "" {
		return
	}
	if signal, p := process.pass(when, step, protocols); signal != 0 {
		fmt.Fprintln(os.Stderr, "fault: crash point", p, when, step)
		_ = syscall.Kill(syscall.Getpid(), signal)
		time.Sleep(signalDelay)
	}
}

// trigger follows a control file.
type trigger struct {
	path string

	mu       sync.Mutex // guards the fields below
	readAt   time.Time
	modified time.Time
	words    []string // the file's content
	passed   int      // points of the wanted protocol since the file was written
}

// pass counts a point. If the control file selects the point, pass deletes the file and returns the signal and the
// matching protocol. Otherwise the signal is 0.
func (t *trigger) pass(when, step string, protocols []Protocol) (syscall.Signal, Protocol) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(protocols) > 1 || protocols[0] != Commit || time.Since(t.readAt) >= rereadInterval {
		t.read()
	}
	w, p, selected := t.words, protocols[0], false
	switch {
	case len(w) == 3:
		selected = w[1] == when && w[2] == step
	case len(w) == 4 && w[1] == "at" && slices.Contains(protocols, Protocol(w[2])):
		t.passed++
		p, selected = Protocol(w[2]), w[3] == strconv.Itoa(t.passed)
	}
	if !selected || t.read() || os.Remove(t.path) != nil { // the test may have changed the file since the last read
		return 0, ""
	}
	t.words = nil
	if w[0] == "stop" {
		return syscall.SIGSTOP, p
	}
	return syscall.SIGKILL, p
}

// read reads the control file, and restarts the count if the file has changed.
func (t *trigger) read() (changed bool) {
	var modified time.Time
	var words []string
	if info, err := os.Stat(t.path); err == nil {
		text, _ := os.ReadFile(t.path) // a missing file selects no point
		modified, words = info.ModTime(), strings.Fields(string(text))
	}
	t.readAt = time.Now()
	if changed = !modified.Equal(t.modified) || !slices.Equal(words, t.words); changed {
		t.modified, t.words, t.passed = modified, words, 0
	}
	return changed
}
