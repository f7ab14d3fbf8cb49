//go:build fault

package crashpoint

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"
)

const (
	// rereadInterval limits how often the points of Commit read the control file.
	rereadInterval = 100 * time.Millisecond
	// signalDelay keeps a goroutine at its crash point while another thread receives the signal.
	signalDelay = 50 * time.Millisecond
)

// FromEnvironment returns the Hook that follows the control file, or nil if FAULT_STEP names none.
func FromEnvironment() Hook {
	t := &trigger{path: os.Getenv("FAULT_STEP")}
	if t.path == "" {
		return nil
	}
	return func(p Point) {
		if signal := t.pass(p); signal != 0 {
			fmt.Fprintln(os.Stderr, "fault: crash point", p)
			_ = syscall.Kill(syscall.Getpid(), signal)
			time.Sleep(signalDelay)
		}
	}
}

// trigger follows a control file.
type trigger struct {
	path string

	mu       sync.Mutex // guards the fields below
	readAt   time.Time
	modified time.Time
	text     string // the file's content
	selector Selector
}

// pass counts a point. If the control file selects the point, pass deletes the file and returns the signal. Otherwise it
// returns 0.
func (t *trigger) pass(p Point) syscall.Signal {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(p.Protocols) > 1 || p.Protocols[0] != Commit || time.Since(t.readAt) >= rereadInterval {
		t.read()
	}
	if !t.selector.Pass(p) || t.read() || os.Remove(t.path) != nil { // the test may have changed the file since the last read
		return 0
	}
	t.modified = time.Time{}
	if strings.HasPrefix(t.text, "stop") {
		return syscall.SIGSTOP
	}
	return syscall.SIGKILL
}

// read reads the control file, and restarts the count if the file has changed.
func (t *trigger) read() (changed bool) {
	var modified time.Time
	var text []byte
	if info, err := os.Stat(t.path); err == nil {
		modified = info.ModTime()
		text, _ = os.ReadFile(t.path) // a missing file selects no point
	}
	t.readAt = time.Now()
	if modified.Equal(t.modified) && string(text) == t.text {
		return false
	}
	t.modified, t.text = modified, string(text)
	_, point, _ := strings.Cut(t.text, " ")
	t.selector = Select(point)
	return true
}
