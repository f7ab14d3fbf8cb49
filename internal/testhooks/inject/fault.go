//go:build fault

package inject

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

// Enabled is true if the build has the tag fault.
const Enabled = true

const rereadInterval = 100 * time.Millisecond

var process = newInjector()

func newInjector() *injector {
	return &injector{path: os.Getenv("FAULT_INJECT"), shrunk: strings.Split(os.Getenv("FAULT_LIMITS"), ",")}
}

// Configure reads the environment variables again, for nodes that run in a test's process. None may be running.
func Configure() { process = newInjector() }

// Now reports whether the caller must inject an error. Call it only after all other conditions hold.
func Now(e Error) bool { return process.path != "" && process.draw(e) }

// Shrink returns tiny if FAULT_LIMITS lists l, and normal otherwise.
func Shrink[T any](l Limit, normal, tiny T) T {
	if slices.Contains(process.shrunk, string(l)) {
		return tiny
	}
	return normal
}

// injector follows a control file.
type injector struct {
	path   string
	shrunk []string

	mu            sync.Mutex // guards the fields below
	readAt        time.Time
	probabilities map[Error]float64
	reported      []Error
}

func (in *injector) draw(e Error) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	if time.Since(in.readAt) >= rereadInterval {
		in.readAt, in.probabilities = time.Now(), readProbabilities(in.path)
	}
	if rand.Float64() >= in.probabilities[e] {
		return false
	}
	if !slices.Contains(in.reported, e) {
		in.reported = append(in.reported, e)
		fmt.Fprintln(os.Stderr, "fault: injected", e)
	}
	return true
}

// readProbabilities skips malformed lines, because the test may be writing the file.
func readProbabilities(path string) map[Error]float64 {
	text, _ := os.ReadFile(path) // a missing file injects nothing
	probabilities := make(map[Error]float64)
	for line := range strings.Lines(string(text)) {
		var e Error
		var p float64
		if _, err := fmt.Sscan(line, &e, &p); err == nil {
			probabilities[e] = p
		}
	}
	return probabilities
}
