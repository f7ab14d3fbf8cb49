package main

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/mattn/go-isatty"
)

// progress is the state of a long command.
type progress struct {
	phase       string
	done, total int64
	unit        string // "bytes", a plural noun, or "" if the phase is not measured
}

// String returns a line that fits a terminal of 80 columns.
func (p progress) String() string {
	if p.unit == "" || p.total <= 0 {
		return p.phase + "..."
	}
	const width = 20
	fraction := min(max(float64(p.done)/float64(p.total), 0), 1)
	amount := fmt.Sprintf("%d of %d %s", p.done, p.total, p.unit)
	if p.unit == "bytes" {
		amount = formatBytes(p.done) + " of " + formatBytes(p.total)
	}
	return fmt.Sprintf("%.79s", fmt.Sprintf("%s [%-*s] %3d%%  %s", p.phase, width, strings.Repeat("=", int(fraction*width)), int(fraction*100), amount))
}

// progressBar shows progress on the last line of a terminal, and shows nothing on any other output. It is safe for
// concurrent use.
type progressBar struct {
	out      io.Writer
	terminal bool

	mu   sync.Mutex
	line string // on the screen
}

func newProgressBar(out io.Writer) *progressBar {
	f, ok := out.(*os.File)
	return &progressBar{out: out, terminal: ok && isatty.IsTerminal(f.Fd())}
}

func (b *progressBar) isShown() bool { return b.terminal }

func (b *progressBar) show(p progress) { b.replace("", p.String()) }

func (b *progressBar) clear() { b.replace("", "") }

// println prints a line that stays on the screen.
func (b *progressBar) println(text string) { b.replace(text+"\n", "") }

// replace erases the bar, prints text, and then draws line as the new bar.
func (b *progressBar) replace(text, line string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.terminal && line != b.line {
		text, b.line = "\r\x1b[K"+text+line, line
	}
	fmt.Fprint(b.out, text)
}

func formatBytes(n int64) string {
	if n < 1024 {
		return count(n, "byte")
	}
	value, units := float64(n)/1024, []string{"KiB", "MiB", "GiB", "TiB"}
	for ; value >= 1024 && len(units) > 1; units = units[1:] {
		value /= 1024
	}
	return fmt.Sprintf("%.1f %s", value, units[0])
}

// formatDuration rounds d to a precision that suits its size.
func formatDuration(d time.Duration) string {
	switch {
	case d < time.Second:
		d = d.Round(time.Millisecond)
	case d < time.Minute:
		d = d.Round(100 * time.Millisecond)
	default:
		d = d.Round(time.Second)
	}
	return d.String()
}

// count returns n followed by noun, in the plural if necessary.
func count(n int64, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}
